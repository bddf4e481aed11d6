"""Starts an MCP server as an assistant does, and prints its tools and the results of calls as JSON.

Usage: call_mcp_tools.py SERVER.py '{"TOOL": ARGUMENTS, ...}'
"""

import asyncio
import json
import os
import sys

from fastmcp import Client
from fastmcp.client.transports import PythonStdioTransport


async def main() -> None:
    async with Client(PythonStdioTransport(sys.argv[1], env=dict(os.environ), keep_alive=False)) as client:
        output = {"tools": sorted(tool.name for tool in await client.list_tools())}
        for name, arguments in json.loads(sys.argv[2]).items():
            result = await client.call_tool(name, arguments, raise_on_error=False)
            output[name] = {"is_error": result.is_error, "text": result.content[0].text}
    print(json.dumps(output))


asyncio.run(main())
