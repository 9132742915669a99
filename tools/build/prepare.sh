#!/bin/sh
# npm's `prepare` script: builds the package for a tarball or for an install from a git URL.
set -eu
here=$(pwd -P)

# npm passes -g on to the install in its temporary clone, and then leaves a link to that clone instead of a package.
case ${npm_config_global:-}:$here in
  true:*/git-clone*)
    echo 'shoal: npm cannot build a git URL with -g. Pack it first: npm install -g "./$(npm pack --silent GIT-URL)"' >&2
    exit 1 ;;
esac

# npm also calls this for `npm ci` and `npx shoal` in a checkout, which runs its sources and needs no build.
case ${npm_command:-} in
  pack | publish) ;;
  *) case ${INIT_CWD:-}/ in "$here"/*) exit 0 ;; esac ;;
esac

exec node tools/build/main.ts
