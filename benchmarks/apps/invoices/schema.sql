CREATE TABLE invoices (
    id uuid PRIMARY KEY,
    customer text NOT NULL,
    net_cents integer NOT NULL,
    status text NOT NULL DEFAULT 'pending',
    total_cents integer,
    created_at timestamptz NOT NULL DEFAULT now(),
    queued_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX ON invoices (created_at);
CREATE INDEX ON invoices (queued_at) WHERE status = 'pending';
