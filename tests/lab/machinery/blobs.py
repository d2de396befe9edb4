#!/usr/bin/env python3
"""blobs.py FIRST LAST SHA1 SIZE - adds a blob for each of these assets of `lab assets`. Run it in the data directory of Nexus.

Each blob is two files, spread over the directories as Nexus 3.71 does. Its properties are real, and a day old. Its content is a hole,
because the database points at another blob. Every directory gets a new file, as on a busy Nexus, so a search can skip none.
"""

import os
import random
import sys
import time
import uuid
from pathlib import Path

NEXUS_USER = 200


def main() -> None:
    first, last, sha1, size = sys.argv[1:]
    dice, created = random.Random(first), int(time.time()) - 86400
    os.setgid(NEXUS_USER)
    os.setuid(NEXUS_USER)
    for number in range(int(first), int(last) + 1):
        version = 10_000_000 + number
        directory = Path(f"blobs/default/content/vol-{dice.randint(1, 43):02}/chap-{dice.randint(1, 47):02}")
        directory.mkdir(parents=True, exist_ok=True)
        blob = directory / str(uuid.UUID(int=dice.getrandbits(128), version=4))
        with blob.with_suffix(".bytes").open("wb") as content:
            content.truncate(int(size))
        blob.with_suffix(".properties").write_text(
            f"#{time.ctime(created)}\nsha1={sha1}\n@BlobStore.blob-name=/lab/many/{version}/many-{version}.jar\nsize={size}\n"
            f"creationTime={created}000\n@Bucket.repo-name=maven\n@BlobStore.created-by-ip=127.0.0.1\n@BlobStore.created-by=admin\n"
            "@BlobStore.content-type=application/java-archive\n"
        )
        for suffix in ".bytes", ".properties":
            os.utime(blob.with_suffix(suffix), (created, created))


main()
