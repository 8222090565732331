//! The address of a peer, as a user writes it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::str::FromStr;

/// An IP address or a host name, with a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
pub enum Address {
    /// An IP address.
    Ip(SocketAddr),
    /// A host name, which is looked up while the node runs.
    #[display("{_0}:{_1}")]
    Name(String, u16),
}

impl Address {
    /// Returns the IP address and the port, unless this is a name.
    #[must_use]
    pub const fn ip(&self) -> Option<SocketAddr> {
        match self {
            Address::Ip(address) => Some(*address),
            Address::Name(..) => None,
        }
    }

    /// Returns the port.
    #[must_use]
    pub const fn port(&self) -> u16 {
        match self {
            Address::Ip(address) => address.port(),
            Address::Name(_, port) => *port,
        }
    }

    /// Checks that peers can send to this address.
    pub(crate) fn check(&self) -> Result<(), &'static str> {
        if self.port() == 0 {
            return Err("port 0 is not allowed");
        }
        let Some(ip) = self.ip().map(|it| it.ip()) else { return Ok(()) };
        if ip.is_unspecified() {
            return Err("peers cannot send to the unspecified address");
        }
        if ip.is_multicast() || ip == IpAddr::V4(Ipv4Addr::BROADCAST) {
            return Err(
                "expected a unicast address; put a multicast group in the `multicast` field",
            );
        }
        if ip != ip.to_canonical() {
            return Err("IPv4-mapped IPv6 addresses are not supported; use the IPv4 address");
        }
        Ok(())
    }

    /// Returns the table of a cluster whose nodes all have IP addresses.
    #[must_use]
    pub fn table(addresses: &[SocketAddr]) -> Vec<Option<Address>> {
        addresses.iter().map(|it| Some(Address::Ip(*it))).collect()
    }
}

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Address, &'static str> {
        if let Ok(address) = text.parse() {
            return Ok(Address::Ip(address));
        }
        // A resolver would read a malformed IP address such as `10.1` as another address.
        let is_name = |host: &str| {
            host.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
                && host.chars().any(|c| c.is_ascii_alphabetic())
        };
        let parts = text.rsplit_once(':').filter(|(host, _)| is_name(host));
        parts
            .and_then(|(host, port)| Some(Address::Name(host.to_owned(), port.parse().ok()?)))
            .ok_or(
                "expected an IP address or a host name, and a port, such as 10.0.0.1:4000, \
             [fd00::1]:4000 or node0.example.com:4000",
            )
    }
}
