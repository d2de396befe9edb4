#!/usr/bin/env python3
"""Changes what a Nexus holds as its users would, and lists all of it.

contents.py first URL DIR   an apt repository, and files with unusual names; DIR is for the key and the packages
contents.py late URL DIR    uploads that only the old site gets
contents.py work URL DIR N  uploads, an overwrite, a deletion, a package, a user and a repository, numbered N
contents.py versions URL    the versions in the metadata of the Maven artifact that both sites deploy
contents.py list URL        a line for each user, repository and file, each file with the SHA-256 of its download
"""

import base64
import hashlib
import json
import re
import subprocess
import sys
import urllib.request
from pathlib import Path
from typing import Any
from urllib.parse import quote

LOGIN = "Basic " + base64.b64encode(b"admin:admin123").decode()
STORAGE = {"blobStoreName": "default", "strictContentTypeValidation": False, "writePolicy": "allow"}
NAMES = ["job/feature%2Ffoo.tgz", "100%.txt", "a [1] b#c?d.txt", "数据/文件.bin", "plus+and&.txt"]


def call(url: str, method: str = "GET", body: bytes | None = None, kind: str = "application/octet-stream") -> bytes:
    headers = {"Authorization": LOGIN} | ({"Content-Type": kind} if body else {})
    request = urllib.request.Request(url, body, headers, method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
        return bytes(answer.read())


def create(url: str, path: str, what: dict[str, Any]) -> None:
    call(f"{url}/service/rest/v1/{path}", "POST", json.dumps(what).encode(), "application/json")


def read(url: str, path: str) -> Any:
    return json.loads(call(f"{url}/service/rest/v1/{path}"))


def put(url: str, path: str, text: str) -> None:
    call(f"{url}/repository/{quote(path)}", "PUT", f"{path}: {text}\n".encode() * 500)


def put_all(url: str, folder: str, text: str) -> None:
    for name in NAMES:
        put(url, f"files/{folder}/{name}", text)


def put_package(url: str, folder: Path, name: str) -> None:
    control = folder / name / "DEBIAN" / "control"
    control.parent.mkdir(parents=True, exist_ok=True, mode=0o755)
    control.write_text(f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: lab\nDescription: a test\n")
    subprocess.run(["dpkg-deb", "-Zgzip", "--build", folder / name], check=True, capture_output=True)
    call(f"{url}/repository/packages/", "POST", (folder / f"{name}.deb").read_bytes(), "multipart/form-data")


def deploy(url: str, *numbers: str) -> None:
    """Deploys the last of the versions as Maven does, which writes the metadata itself."""
    base = f"{url}/repository/maven/org/x/one"
    call(f"{base}/{numbers[-1]}/one-{numbers[-1]}.txt", "PUT", b"text")
    listed = "".join(f"<version>{version}</version>" for version in numbers)
    names = "<groupId>org.x</groupId><artifactId>one</artifactId>"
    metadata = f"<metadata>{names}<versioning><versions>{listed}</versions></versioning></metadata>".encode()
    call(f"{base}/maven-metadata.xml", "PUT", metadata)
    for name in ("md5", "sha1"):
        call(f"{base}/maven-metadata.xml.{name}", "PUT", hashlib.new(name, metadata).hexdigest().encode())


def versions(url: str) -> str:
    path = f"{url}/repository/maven/org/x/one/maven-metadata.xml"
    metadata = call(path)
    for name in ("md5", "sha1"):
        if call(f"{path}.{name}").decode() != hashlib.new(name, metadata).hexdigest():
            return f"a wrong {name}"
    return " ".join(re.findall("<version>(.*?)<", metadata.decode()))


def first(url: str, folder: Path) -> None:
    home = folder / "gpg"
    home.mkdir(parents=True, exist_ok=True, mode=0o700)
    gpg = ["gpg", "--homedir", str(home), "--batch", "--pinentry-mode", "loopback", "--passphrase", "lab"]
    subprocess.run([*gpg, "--quick-generate-key", "lab", "rsa2048"], check=True, capture_output=True)
    key = subprocess.run([*gpg, "--armor", "--export-secret-keys"], check=True, capture_output=True, text=True).stdout
    subprocess.run(["gpgconf", "--homedir", str(home), "--kill", "all"], check=True)
    apt = {"apt": {"distribution": "stable"}, "aptSigning": {"keypair": key, "passphrase": "lab"}}
    create(url, "repositories/apt/hosted", {"name": "packages", "online": True, "storage": STORAGE, **apt})
    create(url, "repositories/raw/hosted", {"name": "files", "online": True, "storage": STORAGE})
    maven = {"maven": {"versionPolicy": "RELEASE", "layoutPolicy": "STRICT"}}
    once = STORAGE | {"writePolicy": "allow_once"}
    create(url, "repositories/maven/hosted", {"name": "maven", "online": True, "storage": once, **maven})
    deploy(url, "1")
    put_package(url, folder, "first")
    put_all(url, "first", "first")
    put(url, "files/late/overwritten", "first")


def late(url: str, folder: Path) -> None:
    deploy(url, "1", "2")
    put_package(url, folder, "late")
    put_all(url, "late", "late")
    put(url, "files/late/overwritten", "late")
    put(url, "files/both", "late")


def work(url: str, folder: Path, number: int) -> None:
    if number == 0:
        deploy(url, "1", "3")
    put_package(url, folder, f"work{number}")
    put_all(url, f"work{number}", "work")
    put(url, f"files/first/{NAMES[-1]}", f"overwritten {number}")
    put(url, "files/both", f"work {number}")
    call(f"{url}/repository/files/first/{quote(NAMES[number])}", "DELETE")
    create(url, "repositories/raw/hosted", {"name": f"team{number}", "online": True, "storage": STORAGE})
    put(url, f"team{number}/file", "work")
    person = {"firstName": "A", "lastName": "B", "emailAddress": "a@example.net", "password": "secret123"}
    create(url, "security/users", {"userId": f"user{number}", "status": "active", "roles": ["nx-anonymous"], **person})


def paths(url: str, repository: str) -> list[str]:
    found: list[str] = []
    more = ""
    while True:
        page = read(url, f"assets?repository={repository}{more}")
        found += [asset["path"].lstrip("/") for asset in page["items"]]
        if not page["continuationToken"]:
            return found
        more = f"&continuationToken={page['continuationToken']}"


def lines(url: str) -> list[str]:
    found = [f"user {user['userId']}" for user in read(url, "security/users")]
    for repository in read(url, "repositories"):
        name = repository["name"]
        found.append(f"repository {name}")
        # Probes and the uploads in the background write to the others all the time.
        if name not in ("files", "packages") and not name.startswith("team"):
            continue
        for path in paths(url, name):
            # Nexus writes the index of apt anew for each package.
            if not path.startswith("dists/"):
                content = call(f"{url}/repository/{name}/{quote(path)}")
                found.append(f"file {name}/{path} {hashlib.sha256(content).hexdigest()}")
    return sorted(found)


def main(command: str, url: str, folder: str = "", number: str = "0") -> None:
    if command == "list":
        print("\n".join(lines(url)))
    elif command == "versions":
        print(versions(url))
    elif command == "work":
        work(url, Path(folder), int(number))
    else:
        {"first": first, "late": late}[command](url, Path(folder))


if __name__ == "__main__":
    main(*sys.argv[1:])
