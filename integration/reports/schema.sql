-- job is the name of a row's job, such as report:acme:sales.

CREATE TABLE reports (
    job      text PRIMARY KEY,
    customer text NOT NULL,
    title    text NOT NULL,
    crontab  text NOT NULL,
    zone     text NOT NULL,
    since    timestamptz NOT NULL DEFAULT now() -- when crontab or zone last changed
);

CREATE TABLE reminders (
    job      text PRIMARY KEY,
    customer text NOT NULL,
    title    text NOT NULL,
    due      timestamptz NOT NULL
);

-- The inbox stands in for email. Its key makes sending idempotent.
CREATE TABLE inbox (
    customer text NOT NULL,
    job      text NOT NULL,
    tick     timestamptz NOT NULL,
    title    text NOT NULL,
    PRIMARY KEY (customer, job, tick)
);
