//! The agent's hooks, and the role `task-address-hook`.

use super::{SMALL, file};
use data::Data;
use testkit::fixtures::rendered;

const HOOK: &str = "calico_mesos_install_TaskAddressHook";

fn only_docker(inventory: &str) -> String {
    inventory.replace(r#"["mesos", "docker"]"#, r#"["docker"]"#)
}

#[test]
fn the_hook_is_loaded_last_with_any_containerizers() {
    let docker = only_docker(SMALL);
    for (inventory, earlier, list) in [
        (SMALL.to_owned(), "com_mesosphere_mesos_NetworkHook,", "/calico/modules.json"),
        (docker.replace("[vars]", "vars.task_log_megabytes = 0"), "", "/etc/mesos/agent-modules.json"),
        (docker, "", "/etc/mesos/agent-modules.json"),
    ] {
        assert_eq!(file(&inventory, "a1", "/etc/mesos-slave/hooks").unwrap(), format!("{earlier}{HOOK}"));
        let list: serde_json::Value = serde_json::from_str(&file(&inventory, "a1", list).unwrap()).unwrap();
        assert_eq!(list["libraries"].as_array().unwrap().last().unwrap()["modules"][0]["name"], HOOK);
    }
}

#[test]
fn the_role_has_no_effect_on_a_mesos_that_the_hook_was_not_built_for() {
    let others = "'calicoctl', 'docker', 'etcd', 'marathon', 'mesos-dns', 'zookeeper'";
    for (release, provided, is_used) in
        [("0.28", others, true), ("0.28", "'mesos'", false), ("0.27", others, false), ("0.26", others, false)]
    {
        let inventory = format!("packages.provided = [{provided}]{}", SMALL.replace("0.28", release));
        let inventory = inventory.replace("[vars]", "vars.mesos_master_flags.roles = 'marathon'");
        let agent = rendered(&inventory, &Data::built_in()).unwrap().pop().unwrap();
        let is_installed = agent.packages.iter().any(|package| package.name.as_str() == "task-address-hook");
        let is_loaded = agent.files.values().any(|file| file.content.contains(HOOK));
        assert_eq!((is_installed, is_loaded), (is_used, is_used), "{release} with {provided}");
    }
}

#[test]
fn a_hook_that_no_module_file_loads_is_rejected() {
    for (vars, is_rejected) in [
        ("", true),
        ("mesos_agent_modules.org_Other.file = '/lib/other.so'", true),
        ("mesos_agent_modules.org_Hook.file = '/lib/hook.so'", false),
        ("mesos_agent_flags.modules = '{\"libraries\": []}'", true),
        ("mesos_agent_flags.modules = 'file:///etc/site-modules.json'", false),
    ] {
        let vars = format!(
            "[vars]\ntask_address_hook = false\ntask_log_megabytes = 0\nmesos_agent_flags.hooks = 'org_Hook'\n{vars}"
        );
        let errors = rendered(&only_docker(SMALL).replace("[vars]", &vars), &Data::built_in()).err();
        let is_reported = errors.map(|errors| errors.to_string().contains("loads the hook `org_Hook`"));
        assert_eq!(is_reported, is_rejected.then_some(true), "{vars}");
    }
}

#[test]
fn a_copied_template_that_omits_the_hook_is_rejected() {
    for (template, content) in
        [("default", "MASTER=zk"), ("modules.json", r#"{"libraries": []}"#), ("modules.json", "")]
    {
        let mut data = Data::built_in();
        data.insert(format!("templates/mesos-agent/{template}"), content);
        let errors = rendered(&only_docker(SMALL), &data).unwrap_err().to_string();
        assert!(errors.contains(&format!("no module file loads the hook `{HOOK}`")), "{errors}");
    }
}
