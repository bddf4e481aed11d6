//! Decides which keys and tokens to create, and whether the existing ones belong together.

use std::collections::BTreeSet;

use url::Url;
use vigilmon_common::join_token::JoinToken;
use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;
use vigilmon_runtime::random;

use super::Entries;
use crate::provision::{self, ADMIN_FILE, TokenFile};
use crate::secret;
use crate::tls::{self, CA_FILE, CA_KEY_FILE};
use crate::token::{AGENT_PREFIX, API_PREFIX};

const RESTORE: &str = "restore it from your copy of the keys";

#[derive(Debug, Default)]
pub(super) struct Plan {
    /// The missing entries. Each depends only on earlier ones, so an interrupted run can continue.
    pub(super) create: Vec<(String, Secret)>,
    pub(super) keep: Vec<String>,
    /// The kept join tokens whose addresses differ from the requested ones.
    pub(super) other_addresses: Vec<(String, Vec<Url>)>,
}

impl Plan {
    /// The field of each problem is the name of an entry.
    pub(super) fn new(
        existing: &Entries,
        regions: &[Region],
        addresses: &[Url],
    ) -> Result<Self, Problems> {
        let mut plan = Self::default();
        let mut problems = Problems::none();
        plan.secret_key(existing, &mut problems);
        let ca = plan.ca(existing, &mut problems);
        let requested: Vec<_> = regions.iter().map(provision::file_name).collect();
        for (name, contents) in existing {
            if !provision::is_token_file(name) {
                continue;
            }
            let is_requested = name == ADMIN_FILE || requested.contains(name);
            let file = match TokenFile::parse(name, contents.expose()) {
                Ok(file) => file,
                Err(problem) if is_requested => {
                    problems.extend(problem.into());
                    continue;
                }
                // It may belong to another application that shares the Secret.
                Err(_) => continue,
            };
            plan.keep.push(name.clone());
            let Some(token) = file.join_token() else {
                continue;
            };
            if ca
                .as_ref()
                .is_some_and(|ca| !tls::contains_ca(ca, token.ca()))
            {
                problems.add(
                    name,
                    "belongs to a CA whose ca.pem and ca.key are not among these keys",
                    "restore them or specify their directory with --keys, or delete this token to \
                     create a new one",
                );
            } else if is_requested && as_set(token.addresses()) != as_set(addresses) {
                let addresses = token.addresses().to_vec();
                plan.other_addresses.push((name.clone(), addresses));
            }
        }
        if !existing.contains_key(ADMIN_FILE) {
            plan.add(ADMIN_FILE, random::token(API_PREFIX) + "\n");
        }
        for (region, name) in regions.iter().zip(&requested) {
            if let Some(ca) = ca.as_ref().filter(|_| !existing.contains_key(name)) {
                match new_join_token(region, addresses, ca) {
                    Ok(token) => plan.add(name, format!("{}\n", token.encode().expose())),
                    Err(error) => problems.add(name, error.to_string(), "check ca.pem"),
                }
            }
        }
        problems.or(plan)
    }

    fn add(&mut self, name: &str, contents: String) {
        self.create.push((name.to_owned(), Secret::new(contents)));
    }

    fn secret_key(&mut self, existing: &Entries, problems: &mut Problems) {
        let has_ca = existing.contains_key(CA_FILE) || existing.contains_key(CA_KEY_FILE);
        match existing.get(secret::FILE) {
            Some(key) if secret::is_key_file(key.expose()) => self.keep.push(secret::FILE.into()),
            Some(_) => problems.add(secret::FILE, "is not a Vigilmon key file", RESTORE),
            // It is created before the CA, so it was lost rather than not yet written.
            None if has_ca => problems.add(
                secret::FILE,
                "is missing although the CA exists, and a new key could not decrypt stored secrets",
                format!("{RESTORE}, or delete all keys and tokens to start over"),
            ),
            None => self.add(secret::FILE, secret::new_key_file().to_string()),
        }
    }

    /// Returns the CA certificate in PEM format, unless the CA has a problem.
    fn ca(&mut self, existing: &Entries, problems: &mut Problems) -> Option<String> {
        let certificate = existing.get(CA_FILE).map(Secret::expose);
        let key = match existing.get(CA_KEY_FILE) {
            Some(key) => {
                self.keep.push(CA_KEY_FILE.to_owned());
                Ok(key.expose().to_owned())
            }
            None if certificate.is_some() => {
                problems.add(
                    CA_KEY_FILE,
                    "is missing although ca.pem exists, and a new CA would lock out every agent",
                    format!("{RESTORE}, or delete ca.pem and the join tokens to create a new CA"),
                );
                return None;
            }
            None => tls::new_ca_key().inspect(|key| self.add(CA_KEY_FILE, key.clone())),
        };
        let Ok(derived) = key.and_then(|key| tls::new_ca_certificate(&key)) else {
            problems.add(CA_KEY_FILE, "is not a valid private key", RESTORE);
            return None;
        };
        match certificate {
            None => self.add(CA_FILE, derived.pem()),
            Some(pem) if tls::contains_ca(pem, derived.der()) => {
                self.keep.push(CA_FILE.to_owned());
                return Some(pem.to_owned());
            }
            Some(_) => {
                problems.add(
                    CA_FILE,
                    "is not the certificate that Vigilmon created for ca.key",
                    "restore both files from your copy of the keys, or delete ca.pem to recreate \
                     it from ca.key",
                );
                return None;
            }
        }
        Some(derived.pem())
    }
}

fn new_join_token(region: &Region, addresses: &[Url], ca: &str) -> anyhow::Result<JoinToken> {
    let certificates = vigilmon_runtime::tls::certificates(ca.as_bytes(), CA_FILE)?;
    let ca = certificates
        .first()
        .map(|der| der.to_vec())
        .unwrap_or_default();
    let secret = Secret::new(random::token(AGENT_PREFIX));
    Ok(JoinToken::new(
        addresses.to_vec(),
        region.clone(),
        secret,
        ca,
        None,
    )?)
}

fn as_set(addresses: &[Url]) -> BTreeSet<&Url> {
    addresses.iter().collect()
}
