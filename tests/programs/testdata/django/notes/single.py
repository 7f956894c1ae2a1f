"""The settings of a site with one tenant. It keeps its database and its uploads in the directory DATA."""
import os

DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.environ["DATA"] + "/db.sqlite3", "OPTIONS": {"timeout": 20}}}
MEDIA_ROOT = os.environ["DATA"] + "/media"
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "notes"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
ROOT_URLCONF = "notes.singleviews"
ALLOWED_HOSTS = [".localhost"]
SECRET_KEY = "only for tests"
