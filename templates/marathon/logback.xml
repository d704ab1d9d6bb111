[% if "marathon" not in cluster.provided -%]
<?xml version="1.0" encoding="UTF-8"?>
<!-- Written by calico-mesos-install: change the inventory, not this file. -->
<!-- Marathon's own configuration, without the lines that it repeats while nothing changes.
     Their loggers also report failures, so the lines are dropped by their text.
     A message also loses everything from an application's command or environment on, since those contain passwords. -->
[%- set values = `{'(?s)((?:App|Pod)Definition[(][^,]*,|, (?:cmd|args)=|Command[(]|"(?:cmd|args|env)":).*?([\\n][\\t]at |[\\n]?\\z)', '$1[redacted]$2'}` %]
<configuration>
    <shutdownHook class="ch.qos.logback.core.hook.DelayingShutdownHook"/>
    <appender name="stdout" class="ch.qos.logback.core.ConsoleAppender">
        <encoder>
            <pattern>%replace({{ "[" }}%date] %level %replace(%message){{ values }} \(%logger:%thread\)%n){'(?s)^.{25} INFO (?:{{ [
                "Received status update for task [^ ]+: TASK_RUNNING [(]Reconciliation: ",
                "Received status for task [^ ]+ with version [^ ]+ and healthy .true",
                "Forwarding health result .Healthy[(]",
                "Received health result for app [^ ]+ version [^ ]+: .Healthy[(]",
                "[^ ]+ - [^ ]+ .[^ ]+ [^ ]+ .GET [^ ]*/ping HTTP/1... 200 ",
                "(initiate task reconciliation|task reconciliation has finished) ",
                "Proxying request to GET [^ ]*/ping ",
                "Already running [0-9]+ instances of ",
                "reconcile [^ ]+ with latest version ",
                "addAllFor [^ ]+ version "
            ] | join(sep="|") }}).*', ''}%replace(%xEx){{ values }}%nopex</pattern>
        </encoder>
    </appender>
    <appender name="async" class="ch.qos.logback.classic.AsyncAppender">
        <appender-ref ref="stdout"/>
        <queueSize>1024</queueSize>
    </appender>
    <root level="INFO">
        <appender-ref ref="async"/>
    </root>
</configuration>
[% endif %]