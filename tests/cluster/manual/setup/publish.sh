# shellcheck shell=bash
# A directory to publish, and a machine that follows it. The rollback empties the prefix.
mkdir nginx
echo 'events {}' >nginx/nginx.conf
echo secret >nginx/site.key
changeagent sync nginx/ live --consumer edge.a --allow-empty &
changeagent rollout "$(changeagent put start --key start)" --consumers 'edge.*' --expect 1 --wait 1m
