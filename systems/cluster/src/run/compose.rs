//! Generates a Docker Compose file that runs the members as containers.

use super::{System, workers};
use crate::args::RunArgs;

/// Returns the text of the Compose file.
pub(super) fn render_compose_file(system: &System, args: &RunArgs) -> String {
    let (name, count) = (system.name, args.node_count);
    let chosen = system.ports(args);
    // Optional listeners that were not requested stay closed.
    let inside: Vec<_> =
        system.doors[..chosen.len()].iter().map(|endpoint| endpoint.port).collect();
    let chosen = chosen.into_iter().zip(&inside);
    // Port 0 means any free port, which cannot be known in advance, so use the default.
    let chosen: Vec<_> =
        chosen.map(|(port, usual)| if port == 0 { *usual } else { port }).collect();
    let members: Vec<_> = (1..=count).map(|n| format!("n{n}=n{n}:17001")).collect();
    let listen: Vec<_> = inside.iter().map(|port| format!("0.0.0.0:{port}")).collect();
    let listen = listen.join(",");
    let own = listen.replace("0.0.0.0", "127.0.0.1");
    let members = members.join(",");
    let mut text = format!(
        "# {count} members of {name}. First build the image in the source directory:\n#   docker \
         build -t squall -f deploy/Dockerfile .\n\nservices:\n"
    );
    let founders = args.founders.unwrap_or(count);
    let begun_by = args.founders.map(|it| format!(" \"--founders\", \"{it}\","));
    // A JSON string is also valid YAML. `$` is doubled to prevent variable interpolation by
    // Compose.
    let levels = args.level.iter().map(|it| format!("--level={}", it.replace('$', "$$")));
    let levels = levels.map(|flag| format!(" {},", serde_json::Value::from(flag)));
    let memory = args.max_memory.map(|bytes| format!(" \"--max-memory={bytes}\","));
    let mut choices: String = begun_by.into_iter().chain(levels).chain(memory).collect();
    let mut mounts = "";
    if system.needs_passwords {
        text.insert_str(
            0,
            "# Write your credentials to ./passwords, which the containers must be able to read.\n\
             # The members authenticate each other with a key that has no restrictions.\n",
        );
        choices.push_str(" \"--passwords\", \"/passwords\",");
        mounts = ", \"./passwords:/passwords:ro\"";
    }
    for n in 1..=count {
        // A member that joins later is started by name: `docker compose up -d n4`.
        let later = if n > founders { "    profiles: [later]\n" } else { "" };
        let ports = chosen.iter().zip(&inside).map(|(port, inside)| {
            let port = port.saturating_add(n - 1);
            format!("\"127.0.0.1:{port}:{inside}\"")
        });
        let cluster_port =
            system.cluster_port.map(|default| default(chosen[0].saturating_add(n - 1)));
        let published = cluster_port.map(|port| format!("\"127.0.0.1:{port}:{port}\""));
        let ports = ports.chain(published).collect::<Vec<_>>().join(", ");
        // Clients run outside the containers, so advertise the published port.
        let mut announced = match system.announces {
            true => format!(" \"--announce\", \"127.0.0.1:{}\",", chosen[0].saturating_add(n - 1)),
            false => String::new(),
        };
        announced.extend(cluster_port.map(|port| format!(" \"--cluster-port\", \"{port}\",")));
        text.push_str(&format!(
            "  n{n}:\n    image: squall\n{later}    hostname: n{n}\n    restart: \
             unless-stopped\n    read_only: true\n    stop_grace_period: 20s\n    \
             command:\n      [\"run\", \"{name}\", \"--me\", \"n{n}\", \"--members\", \
             \"{members}\",\n       \"--listen\", \"{listen}\",{announced}{choices} \
             \"--data\", \"/data\", \"--insecure\"]\n    ports: [{ports}]\n    \
             environment: [\"XDG_STATE_HOME=/state\"]\n    volumes: \
             [\"n{n}:/data\", \"n{n}-state:/state\"{mounts}]\n    healthcheck:\n      \
             test: [\"CMD\", \"/squall\", \"run\", \
             \"{name}\", \"--probe\", \"--listen\", \"{own}\"]\n      interval: 5s\n"
        ));
    }
    push_workers(&mut text, system, args, inside[0]);
    text.push_str("\nvolumes:\n");
    (1..=count).for_each(|n| text.push_str(&format!("  n{n}:\n  n{n}-state:\n")));
    text.truncate(text.trim_end().len());
    text
}

/// Appends the demo workers, which reach each member on `port`.
fn push_workers(text: &mut String, system: &System, args: &RunArgs, port: u16) {
    let name = system.name;
    let workers =
        if system.worker.is_some() && !args.no_workers { workers::WORKER_COUNT } else { 0 };
    let all: Vec<_> = (1..=args.node_count).map(|n| format!("http://n{n}:{port}")).collect();
    for worker in 1..=workers {
        text.push_str(&format!(
            "  worker-{worker}:\n    image: squall\n    restart: unless-stopped\n    read_only: \
             true\n    command: [\"run\", \"{name}\", \"--work-as\", \"worker-{worker}\", \
             \"--listen\",\n      \"{}\"]\n",
            all.join(",")
        ));
    }
}
