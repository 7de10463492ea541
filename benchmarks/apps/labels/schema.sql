CREATE TABLE labels (
    id uuid PRIMARY KEY,
    recipient text NOT NULL,
    address text NOT NULL,
    svg text NOT NULL
);
