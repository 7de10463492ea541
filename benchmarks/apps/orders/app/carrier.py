"""Stands in for a parcel carrier's price service."""

from fastapi import FastAPI

app = FastAPI(title="Carrier")


@app.get("/quote")
async def quote(weight_grams: int) -> dict[str, int]:
    return {"cents": 350 + weight_grams // 50}
