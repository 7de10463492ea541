"""A product catalog on PostgreSQL. Product pages are cached in Redis, which is optional."""

import logging
import os
from uuid import UUID

import psycopg
import redis
from db import query
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

FIXED = os.environ.get("FIXED") == "1"
options = {"socket_timeout": 0.25, "socket_connect_timeout": 0.25} if FIXED else {}
cache = redis.Redis.from_url(os.environ["REDIS_URL"], **options)
app = FastAPI(title="Catalog")


class NewProduct(BaseModel):
    name: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")
    price_cents: int = Field(ge=0, le=100_000_000)


class Product(NewProduct):
    id: UUID


@app.exception_handler(psycopg.OperationalError)
async def unavailable(request, error):
    logging.error("database error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


def load(product_id):
    rows = query("SELECT * FROM products WHERE id = %s", product_id)
    if not rows:
        raise HTTPException(404, "No such product")
    return Product(**rows[0])


@app.post("/products", status_code=201)
def add_product(new: NewProduct) -> Product:
    sql = "INSERT INTO products (name, price_cents) VALUES (%s, %s) RETURNING *"
    return query(sql, new.name, new.price_cents)[0]


@app.get("/products")
def newest_products() -> list[Product]:
    return query("SELECT * FROM products ORDER BY created_at DESC LIMIT 100")


@app.get("/products/{product_id}")
def get_product(product_id: UUID) -> Product:
    key, product = f"product:{product_id}", None
    try:
        if cached := cache.get(key):
            return Product.model_validate_json(cached)
        product = load(product_id)
        cache.set(key, product.model_dump_json(), ex=300)
    except redis.RedisError as error:
        logging.warning("cache unavailable: %s", error)
    return product or load(product_id)
