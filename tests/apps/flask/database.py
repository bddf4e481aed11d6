"""The database handle, in its own module so that blueprints can import it."""

from flask_sqlalchemy import SQLAlchemy

db = SQLAlchemy()
