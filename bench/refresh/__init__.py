"""`bench/events refresh`: the load of Mesos-DNS in a large cluster."""
