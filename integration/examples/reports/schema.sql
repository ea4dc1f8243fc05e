-- job is the name of a row's job, such as report:acme:sales.

CREATE TABLE reports (
    job      text PRIMARY KEY,
    customer text NOT NULL,
    title    text NOT NULL,
    crontab  text NOT NULL,
    zone     text NOT NULL,
    paused   boolean NOT NULL DEFAULT false,
    since    timestamptz NOT NULL DEFAULT now() -- when crontab, zone or paused last changed
);

CREATE TABLE reminders (
    job      text PRIMARY KEY,
    customer text NOT NULL,
    title    text NOT NULL,
    due      timestamptz NOT NULL
);

-- The inbox stands in for email.
CREATE TABLE inbox (
    customer text NOT NULL,
    job      text NOT NULL,
    tick     timestamptz NOT NULL,
    title    text NOT NULL,
    key      text UNIQUE -- of a report's tick, which can run again; a reminder commits only once
);
CREATE INDEX ON inbox (customer, tick);

-- How many reports were set up in each period. The periods have no gap and no overlap.
CREATE TABLE usage (
    id      bigserial PRIMARY KEY,
    since   timestamptz NOT NULL,
    until   timestamptz NOT NULL,
    reports bigint NOT NULL
);

-- From sqlcheckpoint.Store.Schema.
CREATE TABLE quorumlock_checkpoints (
    job     text PRIMARY KEY,
    done_ms bigint NOT NULL,
    next_ms bigint NOT NULL
);
