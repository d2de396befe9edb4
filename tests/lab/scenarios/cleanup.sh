# cleanup.sh - a scheduled clean-up deletes 1,000 raw and Maven files. The parts run in this order in one new lab, with the settings
# that `init` writes. After a failure the lab stays up, and each part can be run again alone.
#
#   delete    the files are uploaded, a point is pinned, and the task runs
#   recover   `inspect --recover` brings them back while users work
#   restore   a restore to that point keeps them, and builds behind Traefik go on without `mvn -U`
#   moves     so do they after a failover and a return
#
# `speed` runs only if it is named. It times the recovery of LAB_FILES (1,000) files of LAB_FILE_BYTES (3,000) beside curl.
# shellcheck shell=bash disable=SC2154,SC2034,SC2016 # the variables are those of tests/lab/lab; the quoted ones are jq's

builds=$LAB/builds
maven_get=org.apache.maven.plugins:maven-dependency-plugin:3.6.1
maven_deploy=org.apache.maven.plugins:maven-deploy-plugin:3.1.1

with_cleanup() { # [PART...]
  local part parts=("$@")
  [ $# -gt 0 ] || parts=(delete recover restore moves)
  for part in "${parts[@]}"; do declare -F "cleanup_$part" >/dev/null || die "no part $part: delete recover restore moves speed"; done
  if [ $# -eq 0 ] || [ ! -e "$LAB" ]; then up_with_builds; fi
  for part in "${parts[@]}"; do
    scenario="cleanup $part"
    announce "$scenario"
    start_daemon
    soon 240 "Nexus is up, and has a recovery point" is_protected
    from_record=$(newest)
    noted "cleanup_$part"
  done
  announce "passed: ${parts[*]}"
}

up_with_builds() {
  "$here/parts.sh" get traefik
  # Users have no way to Maven Central.
  mvn -B -q -Dmaven.repo.local="$cache/maven" "$maven_get:help" "$maven_deploy:help"
  LAB_VOLUME=${LAB_VOLUME:-2Gi} LAB_GRACE=15 LAB_TAKEOVER=clone up_sites
  scenario=cleanup
  touch "$LAB/spent"
  mkdir -p "$builds"; cp -r "$cache/maven" "$builds/local"; find "$builds/local" -name _remote.repositories -delete
  echo "<settings><localRepository>$builds/local</localRepository>
    <mirrors><mirror><id>nexus</id><mirrorOf>*</mirrorOf><url>http://$name/repository/maven</url></mirror></mirrors>
    <servers><server><id>nexus</id><username>admin</username><password>admin123</password></server></servers></settings>" >"$builds/settings.xml"
  plain_traefik a; plain_traefik b
  soon 60 "users come through Traefik" admin_curl "http://$name/service/rest/v1/status"
  # The daemon must verify the way of the builds: Traefik takes a new Ingress seconds after the node's port answers.
  run_init --no-drill --url "http://$name"
}
# Without that option it answers 404 for a Service without pods.
plain_traefik() { # SITE
  spawn "$1" traefik env KUBECONFIG="$LAB/k8s/site-$1/admin.kubeconfig" "$TRAEFIK" --providers.kubernetesingress.allowemptyservices \
    --entrypoints.http.address=:80 --global.checknewversion=false
}

admin_curl() { at users curl -fsS --fail-early -m 60 -u admin:admin123 "$@"; } # ARGUMENTS...
post_json() { admin_curl -H 'content-type: application/json' -d "$2" "http://a:$port/service/$1"; } # PATH BODY
make_repository() { # KIND [POLICY]: it is named after its kind, raw or maven
  post_json "rest/v1/repositories/$1/hosted" "$(jq -n --arg name "$1" '{ $name, online: true, cleanup: { policyNames: $ARGS.positional },
    storage: { blobStoreName: "default", strictContentTypeValidation: false, writePolicy: "ALLOW_ONCE" } }
    + if $name == "maven" then { maven: { versionPolicy: "RELEASE", layoutPolicy: "STRICT" } } else {} end' --args "${@:2}")"
}
task_call() { # METHOD DATA
  post_json extdirect "$(jq -n --arg method "$1" --argjson data "$2" '{ action: "coreui_Task", $method, $data, type: "rpc", tid: 1 }')" |
    jq -e '.result | select(.success) | .data'
}
cleanup_task() { task_call read null | jq -ec ".[] | select(.typeId == \"repository.cleanup\") | $1"; } # FILTER

cleanup_delete() {
  local file format
  for format in raw maven2; do
    expect "$format gets a policy" post_json rest/internal/cleanup-policies \
      '{ "name": "old-'$format'", "format": "'$format'", "criteriaAssetRegex": ".*/1[.][0-9]+/.*" }'
    expect "and a repository" make_repository "${format%2}" "old-$format"
  done
  write_files
  (cd "$builds/files" && find . -type f -printf '%P\n') >"$builds/all"
  grep '/1\.[0-9]*/' "$builds/all" >"$builds/old"
  while read -r file; do printf 'upload-file %s\nurl %s\n' "$builds/files/$file" "http://a:$port/repository/$file"; done <"$builds/all" >"$builds/curl"
  expect "users upload $(grep -c . "$builds/all") files" admin_curl -K "$builds/curl"
  date -ud '+100 seconds' '+%-S %-M %-H * * ?' >"$builds/cron"
  expect "the daily task is due soon" task_call update "$(cleanup_task "[. + { timeZoneOffset: \"+00:00\", cronExpression: \"$(<"$builds/cron")\" }]")"
  # It has run at the start, if the data of the lab is from an earlier day.
  cleanup_task '[.lastRun]' >"$builds/last-run"
  # So many uploads can delay the probes on two cores, and `pin now` needs a recent reading of Ceph.
  soon 60 "every probe is up" is_protected
  expect "the present is pinned" understudy_ pin now --reason "before the clean-up"
  seen '.history.points[] | select(.pinned) | "understudy-point-\(.point)"' | jq -r . >"$builds/point"
  slowly 400 "the task has run" cleanup_task "[.lastRun] != $(<"$builds/last-run") and (.lastRunResult | startswith(\"Ok\"))"
  expect "all 1,000 files answer 404" test "$(fetch_old | grep -cx 404)" = 1000
}
write_files() {
  local version file versions=(1.{1..100} 2.0) library=$builds/files/maven/lab/library
  for version in 1.{1..400}; do mkdir -p "$builds/files/raw/x/$version"; head -c 3000 /dev/urandom >"$builds/files/raw/x/$version/file"; done
  for version in "${versions[@]}"; do
    mkdir -p "$library/$version"; head -c 20000 /dev/urandom >"$library/$version/library-$version.jar"
    echo "<project><modelVersion>4.0.0</modelVersion><groupId>lab</groupId><artifactId>library</artifactId><version>$version</version></project>" \
      >"$library/$version/library-$version.pom"
  done
  echo "<metadata><groupId>lab</groupId><artifactId>library</artifactId><versioning><release>2.0</release>
    <versions>$(printf '<version>%s</version>' "${versions[@]}")</versions></versioning></metadata>" >"$library/maven-metadata.xml"
  for file in "$library"/*/*.{jar,pom} "$library/maven-metadata.xml"; do
    sha1sum <"$file" | head -c 40 >"$file.sha1"; md5sum <"$file" | head -c 32 >"$file.md5"
  done
}
# Prints the status of each.
fetch_old() {
  rm -rf "$builds/came"
  sed "s|.*|output $builds/came/&\nurl http://a:$port/repository/&|" "$builds/old" | at users curl -sS -m 60 --create-dirs -w '%{http_code}\n' -K -
}
has_old() { fetch_old >/dev/null && (cd "$builds/files" && xargs sha256sum <"$builds/old") | (cd "$builds/came" && sha256sum --quiet -c); }

maven() { at users env MAVEN_OPTS=-XX:TieredStopAtLevel=1 mvn -B -q --strict-checksums -s "$builds/settings.xml" -gs "$builds/settings.xml" "$@"; }
deploys() { # ARTIFACT VERSION
  maven "$maven_deploy:deploy-file" -Dfile="$builds/files/maven/lab/library/1.1/library-1.1.jar" -Dpackaging=jar -DgroupId=lab -DartifactId="$1" -Dversion="$2" -DrepositoryId=nexus \
    -Durl="http://$name/repository/maven"
}
# Only a success clears the local repository, so a 404 is remembered.
resolves() { maven "$maven_get:get" -Dartifact="lab:library:$1" && rm -r "$builds/local/lab/library"; } # VERSION
listed_versions() { admin_curl "http://a:$port/repository/maven/lab/library/maven-metadata.xml" | grep -oP '<(version|release)>\K[^<]*' | paste -sd' '; }

cleanup_recover() {
  local repository pod; pod=$(pod_identity a)
  expect "a later version is deployed" deploys library 3.0
  rm -r "$builds/local/lab/library"
  for repository in raw/x maven; do
    expect "$repository is recovered" understudy_ inspect "$(<"$builds/point")" --recover $repository --wait
    cat "$LAB/run/silent" >&2
    expect "the report warns of the policy" report_shows 'may delete the files again'
    expect_not "a file was left out, or Nexus had to list its files" report_shows 'not recovered|lists its files itself'
  done
  expect "all 1,000 files are back" has_old
  expect "Nexus was not restarted" test "$(pod_identity a)" = "$pod"
  expect "the metadata has the later release, and all versions" test "$(listed_versions)" = "3.0 $(echo 1.{1..100}) 2.0 3.0"
  expect "Maven resolves a range of the old versions" resolves '[1.40,1.50]'
  expect "and the later one" resolves 3.0
}

# Curl does what the manual describes for a single file: it downloads from an inspection, and uploads to production. Each of the two
# reads from a Nexus that has just started. The time of the recovery includes the search for the missing files.
cleanup_speed() {
  local count=${LAB_FILES:-1000} bytes=${LAB_FILE_BYTES:-3000} repository=speed-$EPOCHSECONDS files=$builds/speed
  local production=http://a:$port/repository/$repository point since by_curl ours round_trip
  rm -rf "$files"; mkdir -p "$files/sent"
  head -c $((count * bytes)) /dev/urandom | split -b "$bytes" -d -a 7 - "$files/sent/"
  ls "$files/sent" >"$files/names"
  expect "a gets a repository" make_raw "$repository"
  expect "users upload $count files" in_parallel upload-file "$files/sent" "$production"
  expect "the present is pinned" understudy_ pin now --reason "before the deletion"
  point=$(seen '[.history.points[] | select(.pinned)][-1] | "understudy-point-\(.point)"' | jq -r .)
  expect "the repository is deleted" admin_curl -X DELETE "http://a:$port/service/rest/v1/repositories/$repository"
  expect "and created again" make_raw "$repository"
  expect "it gets a file, so that its index must be searched" admin_curl -T "$files/names" "$production/later"
  expect "curl gets one of its own" make_raw "$repository-curl"

  expect "the point is opened" understudy_ inspect "$point" --for 1h --wait
  forward_as_shown
  soon 30 "its Nexus answers" admin_curl http://localhost:8081/service/rest/v1/status
  since=$(date +%s%3N)
  expect "curl downloads the files" in_parallel output "$files/fetched" "http://localhost:8081/repository/$repository"
  expect "and uploads them" in_parallel upload-file "$files/fetched" "$production-curl"
  by_curl=$(($(date +%s%3N) - since))
  stop_part users/port-forward
  expect "the inspection is abandoned" understudy_ abandon "$(seen .run.id | jq -r .)" --reason "done"
  soon 200 "and removed" seen '.run.phase.phase == "ended"'

  expect "the files are recovered" understudy_ inspect "$point" --recover "$repository" --wait
  ours=$(understudy_ report --json | jq -e '.steps[] | select(.step == "hold") | .took_ms')
  expect "users download them" in_parallel output "$files/back" "$production"
  expect "each has its content" diff -r "$files/sent" "$files/back"
  expect "the point is unpinned" understudy_ unpin "$pair" "$point"
  round_trip=$(admin_curl -w '%{time_connect}' "http://a:$port/service/rest/v1/status")
  say "  $count files of $bytes bytes, round trip $round_trip s: curl $by_curl ms, the recovery $ours ms"
  # This limit catches a regression. docs/performance.md has the ratios.
  local percent=$((bytes >= 10000000 ? 150 : 300))
  expect "the recovery takes at most $percent % of the time of curl" test $((100 * ours)) -le $((percent * by_curl))
}
make_raw() { # NAME
  post_json rest/v1/repositories/raw/hosted "$(jq -n --arg name "$1" '{ $name, online: true,
    storage: { blobStoreName: "default", strictContentTypeValidation: false, writePolicy: "ALLOW" } }')"
}
in_parallel() { # upload-file|output FOLDER URL
  sed "s|.*|$1 $2/&\nurl $3/&|" "$builds/speed/names" | admin_curl -m 3600 -H Expect: --parallel --parallel-immediate --parallel-max 8 --create-dirs -K -
}

# Runs COMMAND while builds run in a loop, and while the status of a file is asked for five times a second.
builds_survive() { # COMMAND...
  local loops=()
  touch "$builds/running"
  while [ -e "$builds/running" ]; do resolves 2.0 || true; deploys build "$EPOCHSECONDS" || true; sleep 10; done >>"$builds/log" 2>&1 & loops+=($!)
  while [ -e "$builds/running" ]; do
    at users curl -s -m 2 -o /dev/null -w '%{http_code}\n' "http://$name/repository/maven/lab/library/2.0/library-2.0.pom" || true; sleep 0.2
  done >"$builds/answers" & loops+=($!)
  "$@"
  rm "$builds/running"; wait "${loops[@]}"
  say "  the answers meanwhile: $(sort "$builds/answers" | uniq -c | awk '{ print $1 " times " $2 }' | paste -sd,)"
  soon 90 "Maven deploys again" deploys build "$((EPOCHSECONDS + 1))"
  expect "and resolves without -U" resolves 2.0
  expect_not "the name has answered 404" grep -x 404 "$builds/answers"
}

cleanup_restore() {
  builds_survive expect "the point is restored" understudy_ restore "$(<"$builds/point")" --accept-loss 3h --wait
  understudy_ report >&2 || true
  expect "the name has answered 503" grep -x 503 "$builds/answers"
  expect_not "the placeholder is left" grep understudy-stopped <(objects_and_images a)
  expect "the report says how to resume the task" report_shows 'Cleanup service" is disabled, '
  expect "it is disabled, has not run again, and has its schedule" cleanup_task \
    ".enabled == false and [.lastRun] == $(<"$builds/last-run") and .cronExpression == \"$(<"$builds/cron")\""
  expect "all 1,000 files are there" has_old
}

cleanup_moves() {
  soon 180 "a point is later than the restore" seen ".point > $(now_ms)"
  builds_survive outage_is_approved
  restart a >/dev/null; plain_traefik a
  soon 300 "a is seen again" old_site_is_up
  builds_survive expect "the service returns" returns
  expect "all 1,000 files are still there" has_old
  journal_verifies
}
outage_is_approved() {
  announce "a is killed"; send_signal KILL a
  slowly 900 "an approval is requested, and Nexus is ready at b" seen '.request.ready_since_wall_ms != null'
  expect "an operator approves" approve_as_shown
}
