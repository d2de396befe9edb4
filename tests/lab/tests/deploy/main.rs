//! Checks `deploy/` with systemd, Helm and an API server: `tests/run deploy`.

mod chart;
mod unit;
