"""State in the memory of a service, for each sharding key, replicated by stead sidecar --memory-state.

WSGI and ASGI wrap an application, stateful a function that takes a request and returns a response, and open is for all else. A request
without a key, such as a health check, reaches the application without a state.

A change is final once save or the start of the response has replicated it. Until then, the package undoes the change if:

- the handler or a middleware raises an exception. That includes abort, Http404, HTTPException, and what your error handlers or another
  middleware turn into a status of 400 or more. An exception that becomes a redirect keeps the change. So does a response that the
  handler returns, whatever its status;
- JSON would not give the value back, as with a tuple, a set, a date, a key that is no str, or a subclass such as defaultdict or an Enum.
  The exception names the path and the remedy;
- the state is larger than 16 MiB;
- the handler calls undo, and responds with an error. Do so with open, and in the error handlers of frameworks other than Flask, Django,
  Django REST framework, Starlette and FastAPI.

The key's WebSockets and event streams then end, and its other requests in progress fail. After an undo or a failover, a dict or list
that was in two places has become two equal ones; inf and nan stay as they are.

With --warm-replicas and neither middleware, respond to POST /.stead/apply with the status that warm or Records.warm returns.

schedule has a service behind any sidecar get a request at a later time.
"""
from .alarms import aschedule, aunschedule, schedule, unschedule
from .asgi import ASGI
from .records import Records, RecordState
from .replica import warm
from .requests import open, stateful
from .sidecar import Refused
from .state import State
from .wsgi import WSGI

__all__ = ["ASGI", "WSGI", "Records", "RecordState", "Refused", "State", "aschedule", "aunschedule", "open", "schedule", "stateful",
           "unschedule", "warm"]
