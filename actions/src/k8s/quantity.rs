//! Reads a quantity of Kubernetes, such as `1.5Gi`, `500m` or `1e9`.

const UNITS: [(&str, f64, i32); 13] = [
    ("Ki", 1024.0, 1),
    ("Mi", 1024.0, 2),
    ("Gi", 1024.0, 3),
    ("Ti", 1024.0, 4),
    ("Pi", 1024.0, 5),
    ("Ei", 1024.0, 6),
    ("m", 1000.0, -1),
    ("k", 1000.0, 1),
    ("M", 1000.0, 2),
    ("G", 1000.0, 3),
    ("T", 1000.0, 4),
    ("P", 1000.0, 5),
    ("E", 1000.0, 6),
];

/// Its value in bytes or processors.
pub(crate) fn parse(text: &str) -> Option<f64> {
    let with_unit = UNITS.iter().find_map(|(unit, base, power)| Some((text.strip_suffix(unit)?, base.powi(*power))));
    let (number, factor) = with_unit.unwrap_or((text, 1.0));
    Some(number.parse::<f64>().ok()? * factor).filter(|value| value.is_finite() && *value >= 0.0)
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_spelling_has_its_value() {
        let values = ["1.5Ki", "500m", "2G", "1e3", "7", "Gi", "-1", "inf"].map(super::parse);

        assert_eq!(values, [Some(1536.0), Some(0.5), Some(2e9), Some(1e3), Some(7.0), None, None, None]);
    }
}
