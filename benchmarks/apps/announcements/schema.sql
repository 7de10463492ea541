CREATE TABLE announcements (
    id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    text text NOT NULL,
    status text NOT NULL DEFAULT 'scheduled',
    publish_at timestamptz NOT NULL
);
CREATE INDEX ON announcements (status, publish_at);
