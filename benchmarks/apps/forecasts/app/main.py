"""Savings forecasts: requests wait in a PostgreSQL table until a worker has simulated them."""

import logging
from typing import Literal
from uuid import UUID

import psycopg
from db import query
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

app = FastAPI(title="Savings forecasts")


class Plan(BaseModel):
    savings: int = Field(ge=0, le=100_000_000)
    yearly_deposit: int = Field(ge=0, le=10_000_000)


class Forecast(Plan):
    id: UUID
    status: Literal["queued", "running", "done"]
    median_after_30_years: int | None


@app.exception_handler(psycopg.OperationalError)
async def unavailable(request, error):
    logging.error("database error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


@app.post("/forecasts", status_code=202)
def request_forecast(plan: Plan) -> Forecast:
    sql = "INSERT INTO forecasts (savings, yearly_deposit) VALUES (%s, %s) RETURNING *"
    return query(sql, plan.savings, plan.yearly_deposit)[0]


@app.get("/forecasts/{forecast_id}")
def get_forecast(forecast_id: UUID) -> Forecast:
    if rows := query("SELECT * FROM forecasts WHERE id = %s", forecast_id):
        return rows[0]
    raise HTTPException(404, "No such forecast")
