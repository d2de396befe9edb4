# The crates in the program as a CycloneDX 1.5 document.
# In: the output of `cargo metadata`. $tree: that of `cargo tree --prefix depth --format ' {p}'`, which unlike the metadata has only
# the dependencies and features of the program. $lock: Cargo.lock. $commit.

def id: "\(.name)@\(.version)";
(.packages | INDEX(id)) as $packages
| ([$lock | split("[[package]]")[]
    | capture("name = \"(?<name>[^\"]+)\"\nversion = \"(?<version>[^\"]+)\"\nsource = .*\nchecksum = \"(?<sum>[^\"]+)\"")] | INDEX(id)) as $sums
| [$tree | split("\n")[] | capture("^(?<depth>[0-9]+) (?<name>[^ ]+) v(?<version>[^ ]+)") | { depth: (.depth | tonumber), id: id }] as $lines
| (reduce $lines[] as $line ({ path: [], needs: {} };
    .path = .path[:$line.depth] + [$line.id] | .needs[$line.id] += []
    | if $line.depth > 0 then .needs[.path[-2]] += [$line.id] else . end) | .needs) as $needs
| def component: $packages[.] | { type: "library", "bom-ref": id, name, version }
    # Older crates separate alternatives by a slash.
    + if .license then { licenses: [{ expression: (.license | gsub(" */ *"; " OR ")) }] } else {} end
    + if $sums[id] then { purl: "pkg:cargo/\(id | gsub("\\+"; "%2B"))", hashes: [{ alg: "SHA-256", content: $sums[id].sum }] } else {} end;
  {
    bomFormat: "CycloneDX", specVersion: "1.5", version: 1,
    metadata: { component: ($lines[0].id | component + { type: "application", name: "understudy", properties: [{ name: "commit", value: $commit }] }) },
    components: [$needs | keys[] | select(. != $lines[0].id) | component],
    dependencies: [$needs | to_entries[] | { ref: .key, dependsOn: (.value | unique) }]
  }
