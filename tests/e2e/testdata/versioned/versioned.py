"""A program that migrates its data to its release before it listens: python3 versioned.py PORT

/KEY/add/WORD stores a word, /KEY/say/WORD prints it, and /KEY/error fails. Each response has the release, the data, and some variables.
If the variable WITNESS names a file, a release that finds the data of a newer one says so there. FAULT=exit or hang has it damage its
data instead, for the keys that begin with FAULTY. With ALARMS, a migration replaces the alarm of the former release by its own.
With STOP_AFTER, SIGTERM has it wait for that file, and then save a last word.
"""
import json, os, signal, socket, sys, time

key, data, release = os.environ["STEAD_KEY"], os.environ["DATA"], int(os.environ.get("STEAD_RELEASE", 0))


def read(name: str) -> str:
    return open(f"{data}/{name}").read() if os.path.exists(f"{data}/{name}") else ""


def write(name: str, text: str) -> None:
    with open(f"{data}/{name}.new", "w") as file:
        file.write(text)
    os.rename(f"{data}/{name}.new", f"{data}/{name}")


def alarms(method: str, path: str, body: object = None) -> bytes:
    from urllib.request import Request, urlopen
    data = json.dumps(body).encode() if body else None
    return bytes(urlopen(Request(os.environ["STEAD_SIDECAR"] + "/alarms" + path, data, method=method)).read())


def stop(*_: object) -> None:
    while not os.path.exists(os.environ["STOP_AFTER"]):
        time.sleep(0.01)
    write("words", read("words") + " saved")
    print("said goodbye", flush=True)
    sys.exit(0)


if "STOP_AFTER" in os.environ:
    signal.signal(signal.SIGTERM, stop)
found = int(read("schema") or 0)
if found > release and "WITNESS" in os.environ:
    with open(os.environ["WITNESS"], "a") as witness:
        witness.write(f"{key}: release {release} on data of {found}\n")
if found < release:
    write("schema", str(release))
if found < release and "ALARMS" in os.environ:
    alarms("PUT", f"/of{release}", {"in": 9000, "path": f"/{key}/"})
    for name in [alarm["name"] for alarm in json.loads(alarms("GET", ""))["alarms"]]:
        if name.startswith("of") and name != f"of{release}":
            alarms("DELETE", "/" + name)
    assert [alarm["name"] for alarm in json.loads(alarms("GET", ""))["alarms"] if alarm["name"].startswith("of")] == [f"of{release}"]
if os.environ.get("FAULT") and key.startswith(os.environ.get("FAULTY", "")):
    write("words", "damaged")
    print("the migration has failed", flush=True)
    time.sleep(600 if os.environ["FAULT"] == "hang" else 0)
    sys.exit(1)

server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    try:
        with server.accept()[0] as connection, connection.makefile() as request:
            path = (request.readline().split() + ["", ""])[1]
            fields = dict(line.lower().split(":", 1) for line in iter(lambda: request.readline().strip(), ""))
            if "/say/" in path:
                request.read(int(fields.get("content-length", 0)))
                print("said", os.path.basename(path), flush=True)
            if "/add/" in path:
                write("words", (read("words") + " " + os.path.basename(path)).strip())
            body = "|".join([str(release), read("schema"), read("words"), os.environ.get("PLAN", ""), os.environ.get("SECRET", "")])
            status = 500 if path.endswith("/error") else 200
            connection.sendall(f"HTTP/1.1 {status} \r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    except ConnectionError:
        pass
