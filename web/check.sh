#!/usr/bin/env bash
# Checks that the built pages are what these sources make. Nothing else needs Node, so without Node or a package
# registry the check is skipped. In CI, which sets the variable CI, that is a failure.
set -euo pipefail
cd "$(dirname "$0")"
cannot_check() {
  echo "$1 here: the built pages are not compared with their sources" >&2
  [ -z "${CI:-}" ] || exit 1
  exit 0
}
node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2>/dev/null || cannot_check "no Node 26 or later"
export npm_config_fetch_retries=1 npm_config_fetch_retry_mintimeout=500 npm_config_fetch_retry_maxtimeout=1000
if ! npm ci --silent; then
  npm ping >/dev/null 2>&1 && exit 1
  cannot_check "no package registry"
fi
npm run --silent types
npm test --silent
npx vite build --logLevel warn --outDir node_modules/.page
npm run --silent report -- --outDir node_modules/.report
npm run --silent locust -- --outDir node_modules/.locust
npm run --silent diagram -- --outDir node_modules/.diagram
npm run --silent player -- --outDir node_modules/.player
if ! diff -r node_modules/.page ../operator/faultlab_operator/http/web_ui/page ||
  ! diff -r node_modules/.report ../operator/faultlab_operator/report/built ||
  ! diff -r node_modules/.player ../course/faultlab_course/http/built_player ||
  ! diff -r node_modules/.diagram ../workloads/faultlab/sim/assets ||
  ! diff -r node_modules/.locust ../workloads/faultlab/load/page; then
  echo "a built page is not what web/ makes: run make page, and commit what it writes" >&2
  exit 1
fi
