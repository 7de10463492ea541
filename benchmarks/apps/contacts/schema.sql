CREATE TABLE contact (
    id uuid PRIMARY KEY,
    name text NOT NULL,
    company text NOT NULL,
    created_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX ON contact (created_at);
