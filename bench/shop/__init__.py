"""`bench/events shop`: overlapping commands and faults on an application with databases."""
