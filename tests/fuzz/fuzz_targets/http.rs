#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    understudy_tests::fuzzing::check_parsers("http", bytes);
});
