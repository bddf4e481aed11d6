//! Verifies the signature of an ID token. `vigilmon_common::oidc::claims` validates its claims.

use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, Header, Validation};
use serde::Deserialize as _;
use serde_json::Value;

use super::OidcError;

/// Keys tried for a token without a key ID. Providers publish two or three during a rotation.
const CANDIDATES_MAX: usize = 16;

/// Returns the token's claims if one of the keys in the JWK set has signed it.
pub(super) fn verify(token: &str, key_set: &Value) -> Result<Value, OidcError> {
    let header = jsonwebtoken::decode_header(token).map_err(|_| OidcError::Algorithm)?;
    if header.alg.family() == AlgorithmFamily::Hmac {
        return Err(OidcError::Algorithm);
    }
    let validation = signature_only(header.alg);
    // A key of an unsupported type does not invalidate the others.
    let keys = key_set["keys"].as_array().into_iter().flatten();
    keys.filter_map(|key| Jwk::deserialize(key).ok())
        .filter(|key| is_candidate(key, &header))
        .filter_map(|key| DecodingKey::from_jwk(&key).ok())
        .filter(|key| key.family() == header.alg.family())
        .take(CANDIDATES_MAX)
        .find_map(|key| jsonwebtoken::decode::<Value>(token, &key, &validation).ok())
        .map(|verified| verified.claims)
        .ok_or(OidcError::Signature)
}

fn is_candidate(key: &Jwk, header: &Header) -> bool {
    let key = &key.common;
    let has_id = header.kid.is_none() || key.key_id.is_none() || key.key_id == header.kid;
    let is_for_signing = matches!(key.public_key_use, None | Some(PublicKeyUse::Signature));
    has_id && is_for_signing && key.key_algorithm.is_none_or(|it| it == header.alg.into())
}

/// The library would read the system clock to validate claims.
fn signature_only(algorithm: Algorithm) -> Validation {
    let mut validation = Validation::new(algorithm);
    validation.required_spec_claims.clear();
    validation.validate_exp = false;
    validation.validate_aud = false;
    validation
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use jsonwebtoken::EncodingKey;
    use serde_json::json;

    use super::*;

    fn new_key() -> EncodingKey {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        EncodingKey::from_ec_der(&key.serialize_der())
    }

    fn public(key: &EncodingKey, algorithm: Algorithm, id: &str) -> Value {
        let mut jwk = json!(Jwk::from_encoding_key(key, algorithm).unwrap());
        jwk["kid"] = json!(id);
        jwk
    }

    fn sign(key: &EncodingKey, algorithm: Algorithm, id: Option<&str>) -> String {
        let mut header = Header::new(algorithm);
        header.kid = id.map(str::to_owned);
        jsonwebtoken::encode(&header, &json!({"sub": "1"}), key).unwrap()
    }

    #[test]
    fn a_token_must_be_signed_by_a_published_signing_key() {
        let es256 = Algorithm::ES256;
        let (old, new, encryption) = (new_key(), new_key(), new_key());
        let mut for_encryption = public(&encryption, es256, "enc");
        for_encryption["use"] = json!("enc");
        let keys = json!({"keys": [
            {"kty": "unknown"}, 5, for_encryption, public(&old, es256, "old"), public(&new, es256, "new"),
        ]});
        for token in [sign(&new, es256, Some("new")), sign(&new, es256, None)] {
            assert_eq!(verify(&token, &keys), Ok(json!({"sub": "1"})));
        }
        let valid = sign(&new, es256, Some("new"));
        let payload = valid.split('.').nth(1).unwrap();
        for token in [
            valid.replace(payload, &URL_SAFE_NO_PAD.encode(r#"{"sub":"2"}"#)),
            sign(&new_key(), es256, Some("new")),
            sign(&new, es256, Some("old")),
            sign(&encryption, es256, Some("enc")),
        ] {
            assert_eq!(verify(&token, &keys), Err(OidcError::Signature));
        }
        assert_eq!(verify(&valid, &json!({})), Err(OidcError::Signature));
    }

    #[test]
    fn unsigned_and_symmetric_tokens_are_rejected() {
        let shared = EncodingKey::from_secret(&[7; 32]).unwrap();
        let keys = json!({"keys": [public(&shared, Algorithm::HS256, "shared")]});
        let [header, claims] =
            [r#"{"alg":"none"}"#, r#"{"sub":"1"}"#].map(|part| URL_SAFE_NO_PAD.encode(part));
        for token in [
            sign(&shared, Algorithm::HS256, Some("shared")),
            format!("{header}.{claims}."),
            String::new(),
        ] {
            assert_eq!(verify(&token, &keys), Err(OidcError::Algorithm));
        }
    }
}
