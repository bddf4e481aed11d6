//! Decides which keys and tokens to create, and whether the existing ones belong together.

use std::collections::BTreeSet;

use rcgen::KeyPair;
use url::Url;
use vigilmon_common::join_token::{InvalidContents, JoinToken};
use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;
use vigilmon_runtime::random;
use vigilmon_store::provision::{ADMIN_FILE, TokenFile};
use vigilmon_store::tls::{CA_FILE, CA_KEY_FILE};
use vigilmon_store::token::{AGENT_PREFIX, API_PREFIX};
use vigilmon_store::{provision, secret, tls};

use super::Entries;

const RESTORE: &str = "restore it from your copy of the keys";

#[derive(Debug, Default)]
pub(super) struct Plan {
    /// The missing entries. Each depends only on earlier ones, so an interrupted run can continue.
    pub(super) create: Vec<(String, Secret)>,
    pub(super) keep: Vec<String>,
    /// The kept join tokens whose addresses differ from the requested ones.
    pub(super) other_addresses: Vec<(String, Vec<Url>)>,
}

/// A CA whose certificate matches its key.
struct Ca {
    /// The contents of ca.pem, which may include other certificates.
    pem: String,
    der: Vec<u8>,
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
        let mut files = Vec::new();
        for (name, contents) in existing {
            if !provision::is_token_file(name) {
                continue;
            }
            // `--provision` rejects an invalid file even if this run did not request it.
            let file = match TokenFile::parse(name, contents.expose(), &files) {
                Ok(file) => file,
                Err(problem) => {
                    problems.extend(problem.into());
                    continue;
                }
            };
            files.push(file.clone());
            plan.keep.push(name.clone());
            let Some(token) = file.join_token() else {
                continue;
            };
            if ca
                .as_ref()
                .is_some_and(|ca| !tls::contains_ca(&ca.pem, token.ca()))
            {
                problems.add(
                    name,
                    "belongs to a CA whose ca.pem and ca.key are not among these keys",
                    "restore them or specify their directory with --keys, or delete this token to \
                     create a new one",
                );
            } else if requested.contains(name) && as_set(token.addresses()) != as_set(addresses) {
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

    /// Returns the CA, unless it has a problem.
    fn ca(&mut self, existing: &Entries, problems: &mut Problems) -> Option<Ca> {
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
        let parsed =
            key.and_then(|key| Ok((KeyPair::from_pem(&key)?, tls::new_ca_certificate(&key)?)));
        let Ok((key, derived)) = parsed else {
            problems.add(CA_KEY_FILE, "is not a valid private key", RESTORE);
            return None;
        };
        let pem = certificate.map_or_else(|| derived.pem(), str::to_owned);
        let Some(der) = tls::certificate_for_key(&pem, &key) else {
            problems.add(
                CA_FILE,
                "is not the certificate that Vigilmon created for ca.key",
                "restore both files from your copy of the keys, or delete ca.pem to recreate it \
                 from ca.key",
            );
            return None;
        };
        match certificate {
            Some(_) => self.keep.push(CA_FILE.to_owned()),
            None => self.add(CA_FILE, pem.clone()),
        }
        Some(Ca { pem, der })
    }
}

fn new_join_token(
    region: &Region,
    addresses: &[Url],
    ca: &Ca,
) -> Result<JoinToken, InvalidContents> {
    let secret = Secret::new(random::token(AGENT_PREFIX));
    JoinToken::new(
        addresses.to_vec(),
        region.clone(),
        secret,
        ca.der.clone(),
        None,
    )
}

fn as_set(addresses: &[Url]) -> BTreeSet<&Url> {
    addresses.iter().collect()
}
