"""A Flask application with health endpoints and a background job.

DATABASE_URL and REDIS_URL specify the PostgreSQL and Redis servers.
"""

import os

from flask import Flask
from redis import Redis
from sqlalchemy import make_url

from database import db
from health import health
from jobs import schedule

# A dependency that does not respond within this many seconds is unavailable.
CHECK_TIMEOUT = 1


def create_app() -> Flask:
    app = Flask(__name__)
    url = make_url(os.environ["DATABASE_URL"]).set(drivername="postgresql+psycopg")
    app.config["SQLALCHEMY_DATABASE_URI"] = url
    app.config["SQLALCHEMY_ENGINE_OPTIONS"] = {
        # Replace connections that the database has closed before using them.
        "pool_pre_ping": True,
        "pool_timeout": CHECK_TIMEOUT,
        "connect_args": {
            "connect_timeout": CHECK_TIMEOUT,
            "options": f"-c statement_timeout={CHECK_TIMEOUT}s",
        },
    }
    db.init_app(app)
    app.extensions["redis"] = Redis.from_url(
        os.environ["REDIS_URL"],
        socket_timeout=CHECK_TIMEOUT,
        socket_connect_timeout=CHECK_TIMEOUT,
    )
    app.register_blueprint(health)
    schedule()
    return app


app = create_app()
