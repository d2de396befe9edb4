//! A reverse proxy that authenticates users, and passes their names in headers.

use std::net::IpAddr;

use ipnet::IpNet;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

settings! {
    /// A reverse proxy that authenticates users of the web UI. Every user that it names may read.
    pub struct LoginProxy {
        /// The addresses or networks of the proxy. The headers are ignored in requests from elsewhere.
        pub from: Vec<Network>,
        /// The header in which it names the user.
        pub user_header: String,
        /// The header with the user's groups, separated by commas.
        #[serde(default)]
        pub groups_header: Option<String>,
        /// Users who may approve or decline.
        #[serde(default)]
        pub approvers: Vec<String>,
        /// Groups whose members may approve or decline.
        #[serde(default)]
        pub approver_groups: Vec<String>,
        /// Users who may also use every action of the web UI.
        #[serde(default)]
        pub operators: Vec<String>,
        /// Groups whose members may also use every action of the web UI.
        #[serde(default)]
        pub operator_groups: Vec<String>,
    }
}

/// An address, or a network such as `10.2.0.0/28`.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
#[schemars(with = "String")]
pub struct Network(IpNet);

impl Network {
    /// Whether it contains `address`, which may be an IPv4-mapped IPv6 address.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

impl TryFrom<String> for Network {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
            Ok(all) if all.prefix_len() == 0 => {
                Err(format!("with {all} anybody could claim any name: write the address of the proxy"))
            }
            Ok(network) => Ok(Self(network)),
            Err(_) => {
                Err(format!("{text:?} is not an address: write one like 10.2.0.5, or a network like 10.2.0.0/28"))
            }
        }
    }
}

impl From<Network> for String {
    fn from(network: Network) -> Self {
        network.0.to_string()
    }
}
