# Deletes the routine lines that Mesos 0.28 writes among a task's output. Its warnings, errors and exit statuses stay.
/^I[0-9]{4} [0-9:.]+ +[0-9]+ (exec|fetcher|logging)\.cpp:[0-9]+\] /d
/^I[0-9]{4} [0-9:.]+ +[0-9]+ main\.cpp:[0-9]+\] Ignoring failure /d
/^WARNING: Logging before InitGoogleLogging/d
/^(R|Re-r)egistered (docker )?executor on [^ ]+$/d
/^Starting task [^ ]+\.[0-9a-f-]{36}$/d
/^Forked command at [0-9]+$/d
/^--container="mesos-/d
/^Launching health check process: /d
/^Health check process launched at pid: /d
/^Received task health update, healthy: true$/d
