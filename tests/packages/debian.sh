# What `apt-get install ./tidelog.deb` does on a machine without a network, and the first minutes after it.
dpkg --install /packages/tidelog_*.deb
systemctl is-enabled tidelog
[ "$(systemctl show tidelog --value --property TimeoutStartUSec)" = infinity ]
[ "$(systemctl show tidelog --value --property StartLimitIntervalUSec)" = 0 ]
echo "before the restart" | tidelog produce greetings
systemctl restart tidelog
echo "after it" | tidelog produce greetings
[ "$(stat -c %U /var/lib/tidelog/tidelog.meta)" = tidelog ]
man --where tidelog
tidelog consume greetings --from-beginning --count 2
