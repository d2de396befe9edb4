//! The differences between Nexus versions, and proxies in front of Nexus.
//!
//! 3.71 is compared with a real one, and 3.76 and 3.81 with recorded answers. 3.91 follows Sonatype's source and API description. Start at
//! [`Version`].

/// A version that differs from the one before it in something that we use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Version {
    #[default]
    V3_71,
    /// Lists 100 assets a page.
    V3_76,
    /// No check "Lifecycle Phase". Jetty 12 refuses a plain `[`, and its status lines have no text of their own.
    V3_81,
    /// No read-only mode.
    V3_91,
}

/// What becomes of the `Server` header.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Header {
    #[default]
    Shown,
    /// By nginx.
    Replaced,
    /// By ingress-nginx, or by `nexus.header.server=false`.
    Dropped,
}

impl Header {
    pub const ALL: [Self; 3] = [Self::Shown, Self::Replaced, Self::Dropped];
}

impl Version {
    pub const ALL: [Self; 4] = [Self::V3_71, Self::V3_76, Self::V3_81, Self::V3_91];

    pub fn has_read_only_mode(self) -> bool {
        self < Self::V3_91
    }

    pub(super) fn has_jetty_12(self) -> bool {
        self >= Self::V3_81
    }

    /// Its number and edition.
    pub(super) fn release(self) -> (&'static str, &'static str) {
        match self {
            Self::V3_71 => ("3.71.0-06", "OSS"),
            Self::V3_76 => ("3.76.0-03", "OSS"),
            Self::V3_81 => ("3.81.1-01", "CORE"),
            Self::V3_91 => ("3.91.0-07", "COMMUNITY"),
        }
    }

    /// Its number after so many upgrades that change nothing that we use.
    pub(super) fn number_after(self, upgrades: u32) -> String {
        let parts: Vec<&str> = self.release().0.split('.').collect();
        let minor: u32 = parts[1].parse().expect("a number");
        format!("{}.{}.{}", parts[0], minor + upgrades, parts[2])
    }

    /// The `Server` header of its web server alone.
    pub(super) fn jetty(self) -> &'static str {
        if self.has_jetty_12() { "Jetty(12.0.17)" } else { "Jetty(9.4.53.v20231009)" }
    }

    pub(super) fn assets_a_page(self) -> usize {
        if self == Self::V3_71 { 10 } else { 100 }
    }

    pub(super) fn has_check(self, name: &str) -> bool {
        match name {
            "Lifecycle Phase" | "Coordinate Content Selectors" => self < Self::V3_81,
            "Default Secret Encryption Key" | "Re-encryption required" => self > Self::V3_71,
            "Read-Only Detector" => self.has_read_only_mode(),
            _ => true,
        }
    }
}
