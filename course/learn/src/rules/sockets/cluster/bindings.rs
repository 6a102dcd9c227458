//! The functions through which `cluster.lua` controls a [`Cluster`].

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use mlua::{BString, Error, Lua, Result, Table, UserData, UserDataMethods};
use squall_machines::{Change, Links};

use super::files::FileTree;
use super::{Cluster, saved_files};
use crate::project::compose;
use crate::rules::host::{ProgramHost, define_function};
use crate::rules::sockets::http::{self, HttpHarness};
use crate::rules::sockets::network::Network;
use crate::rules::sockets::tcp::Socket;
use crate::rules::{SharedHost, values};

/// The time that a packet takes from one node to another.
const LATENCY: Duration = Duration::from_millis(1);

/// A [`FileTree`] whose contents are strings in Lua.
type LuaFiles = BTreeMap<String, BString>;
/// The name of saved data, and the files of each node.
type SaveArgs = (String, BTreeMap<String, LuaFiles>);
/// The client, the node, the method, the path, the body and the timeout in seconds.
type RequestArgs = (String, String, String, String, BString, f64);

/// Adds the functions for clusters to the `table` that becomes `host`.
pub(in crate::rules::sockets) fn install_cluster_functions(
    lua: &Lua,
    host: &SharedHost,
    table: &Table,
) -> Result<()> {
    let private = (lua, host, table);
    define_function(private, "new_cluster", |_, host, names: Vec<String>| {
        create_cluster(host, &names).map(Handle)
    })?;
    define_function(private, "forget_disk", |_, host, name: String| {
        host.forget_service_disk(&name);
        Ok(())
    })?;

    define_function(private, "save_data", |_, host, (name, nodes): SaveArgs| {
        let nodes = nodes.into_iter().map(|(node, files)| (node, from_lua(files)));
        Ok(saved_files::save(&project_dir(host)?, &name, nodes.collect())?)
    })?;
    define_function(private, "load_data", |_, host, name: String| {
        Ok(match saved_files::load(&project_dir(host)?, &name) {
            Ok(Some(nodes)) => {
                let nodes = nodes.into_iter().map(|(node, files)| (node, to_lua(files)));
                (Some(nodes.collect::<BTreeMap<_, _>>()), None)
            }
            Ok(None) => (None, None),
            Err(error) => (None, Some(error.to_string())),
        })
    })?;

    let public = (lua, host, &lua.globals());
    define_function(public, "read_compose_project", |lua, host, ()| {
        Ok(match compose::describe_project(&project_dir(host)?) {
            Ok(project) => (Some(values::to_lua(lua, &project)?), None),
            Err(problem) => (None, Some(problem)),
        })
    })
}

/// Replaces the host's single machine with one for each name.
fn create_cluster(host: &mut ProgramHost, names: &[String]) -> Result<Rc<Cluster>> {
    let (launcher, engine) = host.launcher()?;
    let log = host.switch_to_cluster(names);

    let links = Links::new(names.len(), LATENCY, 0);
    let network =
        Network::for_cluster(engine, host.dir(), log, host.share_pool(), names, links.clone())?;
    let mut harness = HttpHarness::new(network);
    let cluster = Rc::new(Cluster::new(Rc::clone(&harness.network), links, launcher));
    harness.cluster = Some(Rc::clone(&cluster));
    host.service = Some(Box::new(harness));
    Ok(cluster)
}

/// The launcher is in the project's directory of generated files.
fn project_dir(host: &ProgramHost) -> Result<PathBuf> {
    let (launcher, _) = host.launcher()?;
    Ok(launcher.ancestors().nth(2).map(Path::to_owned).unwrap_or_default())
}

fn to_lua(files: FileTree) -> LuaFiles {
    files.into_iter().map(|(path, bytes)| (path, bytes.into())).collect()
}

fn from_lua(files: LuaFiles) -> FileTree {
    files.into_iter().map(|(path, bytes)| (path, bytes.into())).collect()
}

fn to_duration(seconds: f64) -> Result<Duration> {
    Duration::try_from_secs_f64(seconds).map_err(Error::runtime)
}

/// A cluster as a Lua value.
struct Handle(Rc<Cluster>);

impl Handle {
    fn find_nodes(&self, names: &[String]) -> io::Result<Vec<usize>> {
        names.iter().map(|name| self.0.find_node(name)).collect()
    }

    fn add_node_methods<M: UserDataMethods<Self>>(methods: &mut M) {
        type StartArgs = (String, String, BTreeMap<String, String>);
        methods.add_method("start", |_, Self(cluster), (name, program, env): StartArgs| {
            cluster.start(cluster.find_node(&name)?, &program, env);
            Ok(())
        });
        methods.add_method("change", |_, Self(cluster), (name, kind): (String, String)| {
            let node = cluster.find_node(&name)?;
            match kind.as_str() {
                "pause" => cluster.apply(node, Change::Pause),
                "resume" => cluster.apply(node, Change::Resume),
                "stall" => cluster.with_simulation(|simulation| simulation.stall_syncs(node)),
                _ => cluster.kill(node, kind == "power"),
            }
            Ok(())
        });
        methods.add_method("count_work", |_, Self(cluster), ()| {
            let counts = cluster.machines.simulation().map(|simulation| simulation.count_work());
            Ok(counts.map(|counts| (counts.syncs, counts.messages)).unzip())
        });
        methods.add_method("read_files", |_, Self(cluster), name: String| {
            Ok(to_lua(cluster.read_files(cluster.find_node(&name)?)?))
        });
        methods.add_method("write_files", |_, Self(cluster), (name, files): (String, LuaFiles)| {
            Ok(cluster.write_files(cluster.find_node(&name)?, from_lua(files))?)
        });
    }

    fn add_network_methods<M: UserDataMethods<Self>>(methods: &mut M) {
        type AddressArgs = (String, String, bool);
        type HoldArgs = (String, String, f64);
        methods.add_method("address", |_, Self(cluster), (src, dest, is_client): AddressArgs| {
            Ok(cluster.address(cluster.find_node(&src)?, cluster.find_node(&dest)?, is_client)?)
        });
        methods.add_method("cut", |_, handle, (from, to): (Vec<String>, Vec<String>)| {
            handle.0.cut(&handle.find_nodes(&from)?, &handle.find_nodes(&to)?);
            Ok(())
        });
        methods.add_method("delay", |_, Self(cluster), seconds: f64| {
            to_duration(seconds).map(|delay| cluster.delay(delay))
        });
        methods.add_method("hold", |_, Self(cluster), (src, dest, seconds): HoldArgs| {
            let (src, dest) = (cluster.find_node(&src)?, cluster.find_node(&dest)?);
            let duration = to_duration(seconds)?;
            cluster.with_simulation(|simulation| simulation.hold_connections(src, dest, duration));
            Ok(())
        });
        methods.add_method("heal", |_, Self(cluster), ()| {
            cluster.heal();
            Ok(())
        });
    }

    fn add_client_methods<M: UserDataMethods<Self>>(methods: &mut M) {
        methods.add_method("is_listening", |_, Self(cluster), name: String| {
            let endpoint = cluster.endpoint(cluster.find_node(&name)?);
            Ok(Socket::connect_to(&cluster.network, &endpoint).is_some())
        });
        methods.add_method("connect", |_, Self(cluster), (client, name): (String, String)| {
            let endpoint = cluster.endpoint(cluster.find_node(&name)?);
            cluster.network.name_next_client(&client);
            Ok(Socket::connect_to(&cluster.network, &endpoint))
        });

        // Returns the status and the body, or `nil` and the reason why there is no response.
        methods.add_method("request", |_, Self(cluster), args: RequestArgs| {
            let (client, name, method, path, body, seconds) = args;
            let endpoint = cluster.endpoint(cluster.find_node(&name)?);
            cluster.network.name_next_client(&client);

            let response = http::exchange_bytes(&endpoint, &method, &path, body.into());
            Ok(match cluster.network.wait(to_duration(seconds)?, response) {
                Some(Ok((status, body))) => (Some(status), BString::from(body.to_vec())),
                Some(Err(error)) => (None, error.to_string().into()),
                None => (None, "timeout".into()),
            })
        });
    }
}

impl UserData for Handle {
    fn add_methods<M: UserDataMethods<Self>>(methods: &mut M) {
        Self::add_node_methods(methods);
        Self::add_network_methods(methods);
        Self::add_client_methods(methods);
    }
}
