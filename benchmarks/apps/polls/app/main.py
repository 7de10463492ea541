"""Yes-or-no polls, kept in Redis. A Lua script stores each vote and counts it in one step."""

import logging
import os
from typing import Literal
from uuid import UUID, uuid4

import redis
from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

FIXED = os.environ.get("FIXED") == "1"
VOTE = """
if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end
if redis.call('HSETNX', KEYS[2], ARGV[1], ARGV[2]) == 1 then redis.call('HINCRBY', KEYS[1], ARGV[3], 1) end
return 1
"""
store = redis.Redis.from_url(
    os.environ["REDIS_URL"], decode_responses=True, socket_timeout=2, socket_connect_timeout=2
)
app = FastAPI(title="Polls")

if FIXED:
    record_vote = store.register_script(VOTE)
else:
    VOTE_SHA = store.script_load(VOTE)

    def record_vote(keys, args):
        return store.evalsha(VOTE_SHA, len(keys), *keys, *args)


class NewPoll(BaseModel):
    question: str = Field(min_length=1, max_length=200)


class Poll(NewPoll):
    id: UUID
    yes: int = 0
    no: int = 0


class NewVote(BaseModel):
    voter: str = Field(min_length=1, max_length=80)
    choice: Literal["yes", "no"]


class Vote(NewVote):
    id: UUID


@app.exception_handler(redis.RedisError)
async def unavailable(request, error):
    logging.error("store error: %s", error)
    return JSONResponse({"detail": "Service unavailable"}, 503)


@app.post("/polls", status_code=201)
def add_poll(new: NewPoll) -> Poll:
    poll = Poll(id=uuid4(), question=new.question)
    store.hset(f"poll:{poll.id}", "question", poll.question)
    return poll


@app.get("/polls/{poll_id}")
def get_poll(poll_id: UUID) -> Poll:
    if fields := store.hgetall(f"poll:{poll_id}"):
        return Poll(id=poll_id, **fields)
    raise HTTPException(404, "No such poll")


@app.post("/polls/{poll_id}/votes", status_code=201)
def add_vote(poll_id: UUID, new: NewVote) -> Vote:
    vote = Vote(id=uuid4(), **new.model_dump())
    keys = [f"poll:{poll_id}", f"votes:{poll_id}"]
    if record_vote(keys, [str(vote.id), vote.model_dump_json(), vote.choice]):
        return vote
    raise HTTPException(404, "No such poll")


@app.get("/polls/{poll_id}/votes")
def list_votes(poll_id: UUID) -> list[Vote]:
    get_poll(poll_id)
    return [Vote.model_validate_json(raw) for raw in store.hvals(f"votes:{poll_id}")]
