"""Notes that each have a row and an uploaded file."""
from django.core.files.base import ContentFile
from django.core.files.storage import default_storage
from django.http import HttpRequest, HttpResponse
from django.urls import path
from .models import Note


def notes(request: HttpRequest) -> HttpResponse:
    """POST adds a note. GET lists the files of all rows, and fails if one is missing."""
    if request.method == "POST":
        Note.objects.create(text=default_storage.save("notes/" + request.body.decode(), ContentFile(request.body)))
        return HttpResponse()
    return HttpResponse(b"\n".join(default_storage.open(note.text).read() for note in Note.objects.all()))


urlpatterns = [path("notes", notes)]
