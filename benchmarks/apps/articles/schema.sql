CREATE TABLE articles (
    id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    title text NOT NULL,
    markdown text NOT NULL,
    html text,
    status text NOT NULL DEFAULT 'queued',
    queued_at timestamptz
);
CREATE INDEX ON articles (queued_at) WHERE status = 'queued';
