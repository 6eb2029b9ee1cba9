"""Sends parallel streams through the gateway and prints the tokens that each reported, or null for a refusal."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

from openai import APIStatusError, OpenAI

streams, request = int(sys.argv[1]), json.loads(sys.argv[2])
client = OpenAI(max_retries=0)  # reads OPENAI_BASE_URL and OPENAI_API_KEY


def stream(_):
    try:
        return list(client.chat.completions.create(**request))[-1].usage.total_tokens
    except APIStatusError as error:
        if error.code not in ("limit_reached", "held_by_running_jobs"):
            raise
        return None


with ThreadPoolExecutor(streams) as pool:
    print(json.dumps(list(pool.map(stream, range(streams)))))
