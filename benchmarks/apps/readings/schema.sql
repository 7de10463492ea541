CREATE TABLE readings (
    id uuid PRIMARY KEY,
    meter text NOT NULL,
    watt_hours integer NOT NULL,
    stored_at timestamptz NOT NULL DEFAULT now()
);
