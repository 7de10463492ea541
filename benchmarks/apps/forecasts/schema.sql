CREATE TABLE forecasts (
    id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    savings integer NOT NULL,
    yearly_deposit integer NOT NULL,
    status text NOT NULL DEFAULT 'queued',
    median_after_30_years bigint,
    created_at timestamptz NOT NULL DEFAULT now(),
    started_at timestamptz
);
CREATE INDEX ON forecasts (created_at) WHERE status <> 'done';
