"""The migrations of a tenant's database."""
