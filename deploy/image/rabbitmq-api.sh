# What the stand-ins for RabbitMQ's tools share.
tool=$(basename "$0")
timeout=60

fail() { echo "$tool: $1" >&2; exit "${2:-64}"; }
json() { local text=${1//\\/\\\\}; printf '"%s"' "${text//\"/\\\"}"; }
escape() { printf %s "$1" | busybox xxd -p | tr -d '\n' | sed 's/../%&/g'; }

# call HOST:PORT USER:PASSWORD METHOD PATH [JSON]: prints the response of the management API, or fails with it.
call() {
  local address credentials response='' body=${5:-} LC_ALL=C
  address=$(sed 's/^localhost:/127.0.0.1:/; s/[][]//g' <<<"$1")
  credentials=$(printf %s "$2" | base64 -w0)
  exec 3<>"/dev/tcp/${address%:*}/${address##*:}" || fail "the broker does not respond" 69
  printf '%s /api/%s HTTP/1.0\r\nHost: localhost\r\nAuthorization: Basic %s\r\nContent-Length: %s\r\n\r\n%s' \
    "$3" "$4" "$credentials" "${#body}" "$body" >&3
  IFS= read -rd '' -t "$timeout" response <&3 || true
  body=${response#*$'\r\n\r\n'}
  [[ $response = HTTP/1.?\ 2* ]] || fail "${body:-the broker has not responded in $timeout s}" 69
  [ -z "$body" ] || echo "$body"
}
