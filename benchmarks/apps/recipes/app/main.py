"""Recipes written in Markdown and kept in PostgreSQL. Rendered recipes are cached in Redis."""

import logging
import os
from uuid import UUID

import cache
import psycopg
from db import query
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from markdown_it import MarkdownIt
from pydantic import BaseModel, Field

FIXED = os.environ.get("FIXED") == "1"
app = FastAPI(title="Recipes")


class Draft(BaseModel):
    title: str = Field(min_length=1, max_length=200, pattern=r"^[^\x00]*$")
    instructions: str = Field(min_length=1, max_length=20_000, pattern=r"^[^\x00]*$")


class Recipe(Draft):
    id: UUID
    version: int
    html: str


class Summary(BaseModel):
    id: UUID
    title: str


@app.exception_handler(psycopg.OperationalError)
async def unavailable(request, error):
    logging.error("database error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


def one(sql, *params):
    if rows := query(sql, *params):
        return rows[0]
    raise HTTPException(404, "No such recipe")


def render_and_cache(row):
    recipe = Recipe(**row, html=MarkdownIt("js-default").render(row["instructions"]))
    cache.put(f"recipe:{recipe.id}", recipe.version, recipe.model_dump_json())
    return recipe


def is_current(recipe):
    return one("SELECT version FROM recipes WHERE id = %s", recipe.id)["version"] == recipe.version


@app.post("/recipes", status_code=201)
def add_recipe(draft: Draft) -> Recipe:
    sql = "INSERT INTO recipes (title, instructions) VALUES (%s, %s) RETURNING *"
    return render_and_cache(one(sql, draft.title, draft.instructions))


@app.get("/recipes")
def newest_recipes() -> list[Summary]:
    return query("SELECT id, title FROM recipes ORDER BY created_at DESC LIMIT 100")


@app.get("/recipes/{recipe_id}")
def get_recipe(recipe_id: UUID) -> Recipe:
    if cached := cache.get(f"recipe:{recipe_id}"):
        recipe = Recipe.model_validate_json(cached)
        if not FIXED or is_current(recipe):
            return recipe
    return render_and_cache(one("SELECT * FROM recipes WHERE id = %s", recipe_id))


@app.put("/recipes/{recipe_id}")
def edit_recipe(recipe_id: UUID, draft: Draft) -> Recipe:
    sql = "UPDATE recipes SET title = %s, instructions = %s, version = version + 1 WHERE id = %s RETURNING *"
    return render_and_cache(one(sql, draft.title, draft.instructions, recipe_id))
