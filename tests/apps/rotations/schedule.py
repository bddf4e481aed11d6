"""An independent implementation of rotation schedules, based on zoneinfo.

It evaluates every quarter of an hour separately, and prints one line per shift: its start and end in seconds since the
epoch, and its channel. With `fold=0`, a skipped time moves forward and a repeated time is its first occurrence.

Usage: schedule.py ZONE START SHIFT_MINUTES MEMBERS HOURS FROM DAYS
"""

import sys
from datetime import datetime, time, timedelta
from itertools import groupby
from zoneinfo import ZoneInfo

STEP = 900
WEEKDAYS = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"]


def instant(local: datetime, zone: ZoneInfo) -> int:
    return int(local.replace(tzinfo=zone).timestamp())


def turn(at: int, start: datetime, shift: timedelta, zone: ZoneInfo) -> int:
    """The last turn that has started."""
    local = datetime.fromtimestamp(at, zone).replace(tzinfo=None)
    near = (local - start) // shift
    return max(n for n in range(near - 4, near + 5) if instant(start + n * shift, zone) <= at)


def is_within(at: int, hours: str, zone: ZoneInfo) -> bool:
    """`hours` has the form `sat,sun 22:00-06:00`."""
    days, times = hours.split()
    first, last = (time.fromisoformat(text) for text in times.split("-"))
    today = datetime.fromtimestamp(at, zone).date()
    for day in (today + timedelta(days=offset) for offset in (-1, 0, 1)):
        start = datetime.combine(day, first)
        end = datetime.combine(day + timedelta(days=int(last < first)), last)
        if WEEKDAYS[day.weekday()] in days.split(",") and instant(start, zone) <= at < instant(end, zone):
            return True
    return False


def main() -> None:
    name, start, minutes, members, hours, since, days = sys.argv[1:]
    zone, shift, names = ZoneInfo(name), timedelta(minutes=int(minutes)), members.split(",")

    def on_duty(at: int) -> str:
        if hours and not is_within(at, hours, zone):
            return "night"
        return names[turn(at, datetime.fromisoformat(start), shift, zone) % len(names)]

    first, end = (instant(datetime.fromisoformat(since) + timedelta(days=n), zone) for n in (0, int(days)))
    for channel, group in groupby(range(first, end, STEP), on_duty):
        steps = list(group)
        print(steps[0], steps[-1] + STEP, channel)


if __name__ == "__main__":
    main()
