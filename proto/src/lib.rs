//! Vigilmon's protocol: code generated from the `.proto` files, and conversions between messages
//! and domain types.
//!
//! Wire types stop at the API boundary. Conversion rejects missing, unknown and malformed values,
//! so inner code never sees an `Option` for a required field.

use std::sync::LazyLock;

use prost_reflect::DescriptorPool;

pub mod codec;
pub mod convert;
pub mod json;
pub mod keys;
pub mod limits;
pub mod monitor_pages;
pub mod proxy;

/// The protocol between agents and coordinator, and the public API.
pub mod v1 {
    #![allow(
        unreachable_pub,
        clippy::allow_attributes_without_reason,
        clippy::large_enum_variant,
        clippy::doc_markdown,
        reason = "generated code"
    )]
    tonic::include_proto!("vigilmon.v1");
}

/// The records in the coordinator's stores.
pub mod store {
    /// The first layout of stored records.
    pub mod v1 {
        #![allow(
            unreachable_pub,
            clippy::allow_attributes_without_reason,
            clippy::large_enum_variant,
            clippy::doc_markdown,
            reason = "generated code"
        )]
        tonic::include_proto!("vigilmon.store.v1");
    }
}

/// The request message of an RPC.
pub trait Request: prost::Message + Default {
    /// The project that the request selects. Empty if it selects none.
    fn project(&self) -> &str;
}

include!(concat!(env!("OUT_DIR"), "/requests.rs"));
include!(concat!(env!("OUT_DIR"), "/rpcs.rs"));

/// The encoded `FileDescriptorSet` of the public packages, for reflection.
pub const FILE_DESCRIPTOR_SET: &[u8] =
    include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.binpb"));

/// [`FILE_DESCRIPTOR_SET`], decoded on first use.
static DESCRIPTORS: LazyLock<DescriptorPool> = LazyLock::new(|| {
    DescriptorPool::decode(FILE_DESCRIPTOR_SET).expect("the build script wrote valid descriptors")
});
