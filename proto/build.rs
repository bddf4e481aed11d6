//! Compiles the `.proto` files with protox, so that no protoc is needed.
//!
//! Every file below `vigilmon/` is taken. The public ones also go, without comments, into the
//! descriptor set that reflection serves; what only the store writes stays out of it.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use prost::Message;
use protox::prost_reflect::prost_types::FileDescriptorSet;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    for input in ["build.rs", "vigilmon"] {
        println!("cargo:rerun-if-changed={input}");
    }
    let mut files = Vec::new();
    collect(Path::new("vigilmon"), &mut files)?;
    files.sort();
    let all = protox::compile(&files, ["."])?;

    let mut public = all.clone();
    public
        .file
        .retain(|file| !file.package().starts_with("vigilmon.store"));
    for file in &mut public.file {
        file.source_code_info = None;
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo sets OUT_DIR")?);
    fs::write(out.join("descriptors.binpb"), public.encode_to_vec())?;
    fs::write(out.join("requests.rs"), request_impls(&public))?;

    tonic_prost_build::configure()
        .bytes(".")
        // Most results have none of these: they must not make every result large.
        .boxed(".vigilmon.v1.Result.observation")
        .emit_rerun_if_changed(false)
        .compile_fds(all)?;
    Ok(())
}

/// Implements `Request` for the input of every RPC, so that no method can skip the project check.
fn request_impls(public: &FileDescriptorSet) -> String {
    let services = public.file.iter().flat_map(|file| &file.service);
    let inputs: Vec<&str> = services
        .flat_map(|service| &service.method)
        .filter_map(|method| method.input_type().strip_prefix(".vigilmon.v1."))
        .collect();
    let messages = public.file.iter().flat_map(|file| &file.message_type);
    let impls = messages
        .filter(|message| inputs.contains(&message.name()))
        .map(|message| {
            let has_project = message.field.iter().any(|field| field.name() == "project");
            let project = if has_project { "&self.project" } else { "\"\"" };
            let name = message.name();
            format!("impl Request for v1::{name} {{ fn project(&self) -> &str {{ {project} }} }}\n")
        });
    impls.collect()
}

/// All `.proto` files below a folder.
fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, files)?;
        } else if path.extension().is_some_and(|e| e == "proto") {
            files.push(path);
        }
    }
    Ok(())
}
