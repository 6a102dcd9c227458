//! Gives services their static addresses.
//!
//! Every machine joins each subnet in which some service has a static address, so that all can
//! reach it. A host name refers to the machine's own static address, if it has one.

use std::net::Ipv4Addr;

use serde_json::Value;
use squall_collections::SortedSet;
use squall_compose::{array_items, object_fields};

use super::file::ComposeFile;
use crate::switch::{self, Address};

/// The prefix length of a network that declares no subnet for an address.
const DEFAULT_PREFIX: u8 = 24;

fn network_bits(Address { ip, prefix }: Address) -> u32 {
    ip.to_bits() & u32::MAX.checked_shl(32 - u32::from(prefix)).unwrap_or(0)
}

/// Returns the length of the prefix of the network's subnet that contains `ip`.
fn subnet_prefix_len(network: &Value, ip: Ipv4Addr) -> Option<u8> {
    array_items(&network["ipam"]["config"]).find_map(|config| {
        let (base, prefix) = config["subnet"].as_str()?.split_once('/')?;
        let (base, prefix) = (base.parse().ok()?, prefix.parse().ok().filter(|it| *it <= 32)?);
        (network_bits(Address { ip, prefix }) == network_bits(Address { ip: base, prefix }))
            .then_some(prefix)
    })
}

impl ComposeFile {
    pub(super) fn static_addresses(&self, service: &str) -> Vec<Address> {
        let address = |(network, settings): (&String, &Value)| {
            let ip = settings["ipv4_address"].as_str()?.parse().ok()?;
            let prefix = subnet_prefix_len(&self.resolved["networks"][network], ip);
            Some(Address { ip, prefix: prefix.unwrap_or(DEFAULT_PREFIX) })
        };
        object_fields(&self.resolved["services"][service]["networks"]).filter_map(address).collect()
    }

    /// Returns the addresses of each service, followed by those of the guest.
    pub(crate) fn assign_addresses(&self) -> Result<Vec<Vec<Address>>, String> {
        let of_services = self.services.iter().map(|it| self.static_addresses(&it.name));
        let mut all: Vec<_> = of_services.chain([Vec::new()]).collect();
        let mut taken = SortedSet::new();
        if let Some(twice) = all.iter().flatten().find(|it| !taken.insert(it.ip)) {
            return Err(format!("two services have the address {}", twice.ip));
        }
        let subnets: SortedSet<_> =
            all.iter().flatten().map(|it| (network_bits(*it), it.prefix)).collect();
        for (machine, own) in all.iter_mut().enumerate() {
            for &(network, prefix) in &subnets {
                if own.iter().any(|it| network_bits(*it) == network) {
                    continue;
                }
                // The first host is the gateway. In a full subnet, a machine gets no address.
                let hosts = 2..u32::MAX.checked_shr(prefix.into()).unwrap_or(0);
                let free =
                    hosts.map(|it| Ipv4Addr::from(network + it)).find(|it| !taken.contains(it));
                taken.extend(free);
                own.extend(free.map(|ip| Address { ip, prefix }));
            }
            own.push(switch::machine_address(machine));
        }
        Ok(all)
    }
}
