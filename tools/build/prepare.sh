#!/bin/sh
# npm's `prepare` script: builds dist/ for a tarball or for an install from a git URL.
set -eu
here=$(pwd -P)

# npm also calls this for `npm ci` and `npx shoal` in a checkout, which runs its sources and needs no build.
case ${npm_command:-} in
  pack | publish) ;;
  *) case ${INIT_CWD:-}/ in "$here"/*) exit 0 ;; esac ;;
esac

# `npm install -g GIT-URL` passes -g on to the install in its temporary clone. That skips the clone's dependencies,
# and puts a link to the clone where the package is about to be unpacked. Undo both.
if [ ! -d node_modules ]; then
  npm ci --global=false --location=project --prefix "$here" --include=dev --no-audit --no-fund
fi
target=${npm_config_global_prefix:-}/lib/node_modules/shoal
case $here in
  */git-clone*) if [ -L "$target" ] && [ "$(readlink -f "$target")" = "$here" ]; then rm "$target"; mkdir "$target"; fi ;;
esac

exec node tools/build/main.ts
