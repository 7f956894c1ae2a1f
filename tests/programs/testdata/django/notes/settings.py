"""The variable DATABASES names the directory of the databases; views.py adds a connection for each of them."""
import os

DATABASE_DIRECTORY = os.environ["DATABASES"]
DATABASES: dict[str, dict[str, object]] = {"default": {}}
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "notes"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
ROOT_URLCONF = "notes.views"
ALLOWED_HOSTS = ["127.0.0.1"]
SECRET_KEY = "only for tests"
LOGGING = {  # without DEBUG, Django prints no exception
    "version": 1, "disable_existing_loggers": False,
    "handlers": {"stderr": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["stderr"]},
}
