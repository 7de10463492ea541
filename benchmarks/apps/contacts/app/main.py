"""An address book: APIFlask and peewee on PostgreSQL."""

import os
import uuid

import peewee
from apiflask import APIFlask, Schema, abort, fields, validators

FIXED = os.environ.get("FIXED") == "1"
LIMITS = {
    "connect_timeout": 3,
    "tcp_user_timeout": 5000,
    "keepalives_idle": 5,
    "options": "-c statement_timeout=5s",
}
TEXT = [validators.Length(1, 200), validators.Regexp(r"^[^\x00]*$")]

app = APIFlask(__name__, title="Contacts")
db = peewee.PostgresqlDatabase(os.environ["DATABASE_URL"], **LIMITS)


class Contact(peewee.Model):
    id = peewee.UUIDField(primary_key=True, default=uuid.uuid4)
    name = peewee.TextField()
    company = peewee.TextField()

    class Meta:
        database = db


class ContactSchema(Schema):
    id = fields.UUID(dump_only=True)
    name = fields.String(required=True, validate=TEXT)
    company = fields.String(load_default="Private", validate=TEXT)


if FIXED:

    @app.teardown_request
    def close_connection(error):
        db.close()


@app.errorhandler(peewee.OperationalError)
@app.errorhandler(peewee.InterfaceError)
def unavailable(error):
    app.logger.error("database error: %s", error)
    return {"message": "Service unavailable"}, 503


@app.post("/contacts")
@app.input(ContactSchema)
@app.output(ContactSchema, status_code=201)
def add_contact(json_data):
    return Contact.create(**json_data)


@app.get("/contacts")
@app.output(ContactSchema(many=True))
def recent_contacts():
    return list(Contact.select().order_by(peewee.SQL("created_at DESC")).limit(100))


@app.get("/contacts/<uuid:contact_id>")
@app.output(ContactSchema)
def get_contact(contact_id):
    return Contact.get_or_none(Contact.id == contact_id) or abort(404)


@app.delete("/contacts/<uuid:contact_id>")
@app.output({}, status_code=204)
def delete_contact(contact_id):
    if not Contact.delete_by_id(contact_id):
        abort(404)
    return ""
