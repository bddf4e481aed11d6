//! Compiles all `.proto` files below `vigilmon/` with protox, so that protoc is not needed.
//!
//! The descriptor set for reflection contains the public files without comments, and excludes the
//! storage messages. The comments go into a separate file, from which the `json` module takes its
//! descriptions.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use heck::ToSnakeCase;
use prost::Message;
use protox::prost_reflect::prost_types::{FileDescriptorProto, FileDescriptorSet};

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
    let comments: String = public.file.iter().map(comment_lines).collect();
    for file in &mut public.file {
        file.source_code_info = None;
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo sets OUT_DIR")?);
    fs::write(out.join("descriptors.binpb"), public.encode_to_vec())?;
    fs::write(out.join("comments.txt"), comments)?;
    fs::write(out.join("requests.rs"), request_impls(&public))?;
    fs::write(out.join("rpcs.rs"), rpc_table(&public))?;

    tonic_prost_build::configure()
        .bytes(".")
        // These fields are usually absent, so boxing keeps the messages small.
        .boxed(".vigilmon.v1.Result.observation")
        .boxed(".vigilmon.v1.Result.trace")
        .boxed(".vigilmon.v1.CertificateValidity.revocation")
        .boxed(".vigilmon.store.v1.MaintenanceRecord.kind.window")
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

/// Defines `with_rpcs!`, which passes the services of the public API to another macro, each as
/// `Service { unary method(Request) -> Response = "PATH"; }`.
fn rpc_table(public: &FileDescriptorSet) -> String {
    let mut table = String::new();
    let files = public
        .file
        .iter()
        .filter(|file| file.package() == "vigilmon.v1");
    for service in files
        .flat_map(|file| &file.service)
        .filter(|it| it.name() != "AgentService")
    {
        table += &format!("{} {{\n", service.name());
        for rpc in &service.method {
            let call = if rpc.server_streaming() {
                "streaming"
            } else {
                "unary"
            };
            let name = rpc.name().to_snake_case();
            let [input, output] = [rpc.input_type(), rpc.output_type()].map(|it| {
                it.replace(".vigilmon.v1.", "v1::")
                    .replace(".google.protobuf.Empty", "()")
            });
            let path = format!("/vigilmon.v1.{}/{}", service.name(), rpc.name());
            table += &format!("{call} r#{name}({input}) -> {output} = {path:?};\n");
        }
        table += "}\n";
    }
    format!("#[macro_export] macro_rules! with_rpcs {{ ($m:ident) => {{ $m! {{ {table} }} }} }}")
}

/// One line per documented element of our files: its full name and the paragraphs of its comment,
/// separated by tabs.
fn comment_lines(file: &FileDescriptorProto) -> String {
    let ours = file
        .source_code_info
        .iter()
        .filter(|_| file.package() == "vigilmon.v1");
    let lines = ours.flat_map(|info| &info.location).filter_map(|location| {
        let comment = location.leading_comments.as_ref()?;
        let path: Vec<usize> = location.path.iter().map(|part| *part as usize).collect();
        // The constants are field numbers in `descriptor.proto`.
        let name = match path[..] {
            [4, message] => file.message_type[message].name().to_owned(),
            [4, message, 2, field] => {
                let message = &file.message_type[message];
                format!("{}.{}", message.name(), message.field[field].name())
            }
            [5, index] => file.enum_type[index].name().to_owned(),
            [5, index, 2, value] => file.enum_type[index].value[value].name().to_owned(),
            [6, service, 2, method] => {
                let service = &file.service[service];
                format!("{}.{}", service.name(), service.method[method].name())
            }
            _ => return None,
        };
        let lines: Vec<&str> = comment.lines().map(str::trim).collect();
        let paragraphs = lines
            .split(|line| line.is_empty())
            .map(|lines| lines.join(" "));
        let text = paragraphs.collect::<Vec<_>>().join("\t");
        Some(format!("{}.{name}\t{text}\n", file.package()))
    });
    lines.collect()
}

/// Collects all `.proto` files below a directory.
fn collect(directory: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, files)?;
        } else if path.extension().is_some_and(|e| e == "proto") {
            files.push(path);
        }
    }
    Ok(())
}
