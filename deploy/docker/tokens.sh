# Runs in the coordinator's container. Writes an agent token for each region in the arguments, and
# the CA certificate, to the volume that the agents read. Existing tokens are kept.
set -eu
umask 077
for region in "$@"; do
    file=/agents/$region.token
    [ -s "$file" ] && continue
    vigilmon agent token add --region "$region" >"$file.new"
    mv "$file.new" "$file"
done
cp /var/lib/vigilmon/ca.pem /agents/ca.pem
