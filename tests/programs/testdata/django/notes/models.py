"""What a tenant stores, beside Django's users."""
from django.db import models


class Note(models.Model):
    text = models.TextField()
