//! Links `rehearse` at a fixed address. It is started again for each call of the fake `rbd`, and relocating it each time takes a
//! third of the processor time of a rehearsal.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var("TARGET").is_ok_and(|target| target.ends_with("-linux-gnu")) {
        println!("cargo::rustc-link-arg-bin=rehearse=-no-pie");
    }
}
