#!/usr/bin/env bash
# Is the page that the operator serves the one that these sources make? Where there is no Node nobody can tell, and
# nothing else needs it.
set -euo pipefail
cd "$(dirname "$0")"
fits='const [major, minor] = process.versions.node.split(".").map(Number); process.exit(major > 20 || (major === 20 && minor >= 19) ? 0 : 1)'
if ! node -e "$fits" 2>/dev/null; then
  echo "no Node 20.19 or later here: the built page is not compared with its sources" >&2
  exit 0
fi
export npm_config_fetch_retries=1 npm_config_fetch_retry_mintimeout=500 npm_config_fetch_retry_maxtimeout=1000
if ! npm ci --silent; then
  npm ping >/dev/null 2>&1 && exit 1
  echo "no package registry here: the built page is not compared with its sources" >&2
  exit 0
fi
npm run --silent types
npm test --silent
npx vite build --logLevel warn --outDir node_modules/.page
npm run --silent report -- --outDir node_modules/.report
npm run --silent locust -- --outDir node_modules/.locust
npm run --silent diagram -- --outDir node_modules/.diagram
if ! diff -r node_modules/.page ../operator/faultlab_operator/http/web_ui/page ||
  ! diff -r node_modules/.report ../operator/faultlab_operator/report/built ||
  ! diff -r node_modules/.diagram ../workloads/faultlab/sim/assets ||
  ! diff -r node_modules/.locust ../workloads/faultlab/load/page; then
  echo "a built page is not what web/ makes: run make page, and commit what it writes" >&2
  exit 1
fi
