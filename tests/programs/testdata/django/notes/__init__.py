"""A Django project with an SQLite database for each tenant. It knows nothing of Stead."""
