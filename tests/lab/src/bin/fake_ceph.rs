//! The programs of the fake Ceph, for the tests that compare them with the real ones.

fn main() -> std::process::ExitCode {
    understudy_fakes::ceph::client::cli_main(&std::env::args().skip(1).collect::<Vec<_>>())
}
