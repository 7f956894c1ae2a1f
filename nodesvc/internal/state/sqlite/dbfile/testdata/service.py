"""A service with SQLite connections: it does what each line of its input says, and prints a line with the result."""
import hashlib, json, sqlite3, sys

connections = {}


def do(name, path=None, timeout=5, sql=None, dump=False, read=None, parameters=()):
    if path is not None:
        connections[name] = sqlite3.connect(path, isolation_level=None, timeout=timeout, uri=True)
    elif read is not None:
        open(read, "rb").close()
    elif dump:
        return hashlib.sha256("\n".join(connections[name].iterdump()).encode()).hexdigest()
    elif sql is not None:
        return connections[name].execute(sql, parameters).fetchall()
    else:
        connections.pop(name).close()


for line in sys.stdin:
    try:
        print(json.dumps({"result": do(**json.loads(line))}, default=repr), flush=True)
    except Exception as error:
        print(json.dumps({"error": str(error)}), flush=True)
