"""Sign-up, and the notes of a tenant. The notes of the tenant "central" are the names of the others."""
import os
from django.conf import settings
from django.contrib.auth.models import User
from django.core.files.base import ContentFile
from django.core.files.storage import FileSystemStorage
from django.core.management import call_command
from django.db import connections
from django.http import Http404, HttpRequest, HttpResponse
from django.urls import path
from .models import Note


def file_of(tenant: str) -> str:
    return os.path.join(settings.DATABASE_DIRECTORY, f"{tenant}.sqlite3")


def database(tenant: str) -> str:
    """Returns the alias of a tenant's database. Django closes its connection after each request."""
    connections.databases.setdefault(tenant, {
        **connections["default"].settings_dict, "ENGINE": "django.db.backends.sqlite3", "NAME": file_of(tenant), "OPTIONS": {"timeout": 20},
    })
    return tenant


def create(tenant: str) -> None:
    call_command("migrate", database=database(tenant), verbosity=0)
    User.objects.db_manager(tenant).create_user("owner")


def install(request: HttpRequest) -> HttpResponse:
    create("central")
    return HttpResponse()


def sign_up(request: HttpRequest, central: bool) -> HttpResponse:
    tenant = request.body.decode()
    if not tenant.isalnum() or os.path.exists(file_of(tenant)):
        return HttpResponse("choose another name", status=409)
    create(tenant)
    if central:
        Note.objects.using(database("central")).create(text=tenant)
    return HttpResponse()


def notes(request: HttpRequest, tenant: str) -> HttpResponse:
    """POST adds a note. GET lists users and notes."""
    if not os.path.exists(file_of(tenant)):
        raise Http404
    alias = database(tenant)
    if request.method == "POST":
        Note.objects.using(alias).create(text=request.body.decode())
        return HttpResponse()
    lines = [user.username for user in User.objects.using(alias)] + [note.text for note in Note.objects.using(alias)]
    return HttpResponse("\n".join(lines), content_type="text/plain")


def uploads(request: HttpRequest, tenant: str) -> HttpResponse:
    """POST stores a file, and a note with its name. GET returns all files that notes name, and fails if one is missing."""
    storage = FileSystemStorage(os.path.join(settings.DATABASE_DIRECTORY, "uploads", tenant))
    names = Note.objects.using(database(tenant))
    if request.method == "POST":
        word = request.body.decode()
        names.create(text=storage.save(f"{word[-1]}/{word}.txt", ContentFile(request.body)))
        return HttpResponse()
    contents = []
    for note in names.all():
        with storage.open(note.text) as file:
            contents.append(file.read())
    return HttpResponse(b"\n".join(contents), content_type="text/plain")


urlpatterns = [
    path("signup", sign_up, {"central": False}),
    path("sites/central/install", install),
    path("sites/central/signup", sign_up, {"central": True}),
    path("sites/<slug:tenant>/notes", notes),
    path("sites/<slug:tenant>/uploads", uploads),
]
