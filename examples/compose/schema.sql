CREATE TABLE orders (
    id uuid PRIMARY KEY,
    item text NOT NULL,
    shipped boolean NOT NULL DEFAULT false
);

CREATE INDEX ON orders (id) WHERE NOT shipped;
