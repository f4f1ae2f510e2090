# shellcheck shell=bash
# A directory to publish, and a machine that follows it.
mkdir nginx
echo 'events {}' >nginx/nginx.conf
echo secret >nginx/site.key
changeagent sync nginx/ live --consumer edge.a &
changeagent rollout "$(changeagent put start --key start)" --consumers 'edge.*' --expect 1 --wait 1m
