//! The roles for services that the site manages itself. Each stands for the role with which the tool would install the
//! service, and shares its variables.

use model::RoleName;

const SITE_ROLES: [(&str, &str); 3] = [
    ("site-marathon", "marathon"),
    ("site-mesos-agent", "mesos-agent"),
    ("site-mesos-master", "mesos-master"),
];

/// The role that `role` stands for, which is itself unless it is a site role.
pub fn service_of(role: &RoleName) -> &str {
    let found = SITE_ROLES.iter().find(|(site_role, _)| *site_role == role.as_str());
    found.map_or(role.as_str(), |(_, service)| service)
}

pub fn is_site_role(role: &RoleName) -> bool {
    service_of(role) != role.as_str()
}
