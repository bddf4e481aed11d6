"""A login over HTTPS that Flask-WTF protects, with the user `probe`.

Its paths and names are those of Django's admin site, so that the manual's example runs unchanged.

Usage: app.py PORT DIRECTORY PASSWORD. The directory contains cert.pem and key.pem.
"""

import sys
from pathlib import Path

from flask import Flask, make_response, redirect, request, session
from flask_wtf.csrf import CSRFProtect, generate_csrf

port, directory, password = int(sys.argv[1]), Path(sys.argv[2]), sys.argv[3]
app = Flask(__name__)
app.config.update(
    SECRET_KEY="only for tests",
    SESSION_COOKIE_SECURE=True,
    WTF_CSRF_FIELD_NAME="csrfmiddlewaretoken",
)
CSRFProtect(app)


@app.route("/admin/login/", methods=["GET", "POST"])
def login():
    if (request.form.get("username"), request.form.get("password")) == ("probe", password):
        session["user"] = "probe"
        return redirect("/admin/")
    return f'<input type="hidden" name="csrfmiddlewaretoken" value="{generate_csrf()}">'


@app.get("/admin/")
def index():
    if "user" not in session:
        return redirect("/admin/login/")
    response = make_response("Log out")
    response.set_cookie("csrftoken", generate_csrf(), secure=True)
    return response


@app.post("/admin/logout/")
def logout():
    del session["user"]
    return "Logged out"


app.run("127.0.0.1", port, ssl_context=(directory / "cert.pem", directory / "key.pem"))
