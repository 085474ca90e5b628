#!/bin/sh
# ko-tui in one file: unpacks itself once into the user's cache, checks the cache, and runs from there.
set -eu
sum=@SUM@
files=@FILES@
machine=@MACHINE@

fail() {
  printf 'ko-tui: %s\n' "$1" >&2
  exit 3
}

bad_cache() {
  fail "$1 Set XDG_CACHE_HOME to another folder of your own."
}

need() {
  for program; do
    command -v "$program" > /dev/null || fail "$program not found. Install it."
  done
}

# Set mode, owner and group to those of a folder.
read_status() {
  read -r mode _ owner group _ <<END
$(ls -ldnL "$1")
END
}

# Fail if another user can replace a folder, or one of the folders above it.
check_path() {
  folder=$1
  while [ -n "$folder" ]; do
    if [ -e "$folder" ]; then
      read_status "$folder"
      case $owner in
        "$user" | 0 | "$root") ;;
        *) bad_cache "$folder belongs to another user ($owner)." ;;
      esac
      case $mode in
        d????????[tT]*) ;;
        d???????w*) bad_cache "$folder is writable by all users." ;;
        d????w*) [ "$group" = "$(id -g)" ] || bad_cache "$folder is writable by group $group." ;;
      esac
    fi
    folder=${folder%/*}
  done
}

# Succeed if the unpacked program has all its files, and only this user can change them.
# The program itself writes to __pycache__.
is_intact() {
  [ ! -L "$home" ] && [ -x "$home/bin/python" ] || return 1
  found=$(find "$home" \( -name __pycache__ -o ! -user "$user" -o -perm -020 -o -perm -002 \) -prune \
    -o -type f -size +0 -print 2> /dev/null | wc -l)
  [ "$found" -eq "$files" ]
}

unpack() {
  need uname tail sha256sum tar gzip mktemp
  here="$(uname -s) $(uname -m)"
  [ "$here" = "Linux $machine" ] || fail "this file is for Linux $machine, but this host is $here. Use the file for this host, or the wheel."
  find "$cache" -maxdepth 1 -name 'unpack.*' -mmin +60 -exec rm -rf {} + 2> /dev/null || true  # of killed starts
  new=$(mktemp -d "$cache/unpack.XXXXXX" 2> /dev/null) || bad_cache "cannot write to $cache."
  trap 'rm -rf "$new"' EXIT
  trap 'exit 3' HUP INT TERM
  : > "$new/probe"
  chmod 700 "$new/probe"
  "$new/probe" 2> /dev/null || bad_cache "cannot run programs in $cache (mounted noexec)."
  if { [ -e "$home" ] || [ -L "$home" ]; } && ! is_intact; then
    rm -rf "$home" 2> /dev/null || bad_cache "cannot replace the damaged folder $home."
  fi
  tail -n +@BEHIND@ "$0" > "$new/packed" || bad_cache "cannot write to $cache."
  [ "$(sha256sum < "$new/packed")" = "$sum  -" ] || fail "the file $0 is damaged. Copy it again."
  mkdir -m 700 "$new/$sum"
  tar -xozf "$new/packed" -C "$new/$sum" || bad_cache "cannot unpack into $cache."
  mv "$new/$sum" "$cache/" 2> /dev/null || true  # another start may have finished first
  rm -rf "$new"
  trap - EXIT HUP INT TERM
}

need id ls find wc
user=$(id -u)
read_status /
root=$owner  # not 0 in a user namespace
case ${XDG_CACHE_HOME:-} in
  /*) cache=$XDG_CACHE_HOME/ko-tui ;;
  *) cache=${HOME:-}/.cache/ko-tui ;;
esac
case $cache in
  /*) ;;
  *) bad_cache "HOME is not an absolute path." ;;
esac
if [ ! -d "$cache" ]; then
  check_path "$cache"
  (umask 077 && mkdir -p "$cache") 2> /dev/null || bad_cache "cannot write to $cache."
fi
resolved=$(cd -P "$cache" 2> /dev/null && pwd -P) || bad_cache "cannot open $cache."
cache=$resolved
check_path "$cache"
read_status "$cache"
case $mode in
  d????w* | d???????w*) bad_cache "$cache is writable by other users." ;;
esac
home=$cache/$sum
if ! is_intact; then
  unpack
  is_intact || bad_cache "cannot keep private files in $cache."
fi
exec "$home/bin/python" -I -m ko_tui "$@"
