// Named time zones, and CronJob schedules across their clock changes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  localTimeAfter,
  localTimestamp,
  localTimeUpTo,
} from '../../../actors/leader/controllers/cronjob/local-times.ts';
import { parseCrontab, parseSchedule } from '../../../cluster/api/resources/shared/cron.ts';
import { createRandom } from '../../../cluster/random.ts';
import { timeZoneNamed } from '../../../cluster/objects/values/time-zones.ts';

const names = [
  'Europe/Berlin',
  'Europe/Dublin',
  'US/Eastern',
  'America/Santiago',
  'America/Nuuk',
  'America/St_Johns',
  'Africa/Casablanca',
  'Asia/Jerusalem',
  'Australia/Lord_Howe',
  'Pacific/Apia',
  'Pacific/Chatham',
];
const minuteMs = 60_000,
  dayMs = 86_400_000;
const drawInstant = (random) => Date.UTC(1990, 0, 1 + random.below(35 * 365));

test('past offsets agree with ICU on both sides of each change', () => {
  const random = createRandom(1);
  for (const timeZone of names) {
    const zone = timeZoneNamed(timeZone),
      icu = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'medium' });
    for (let n = 0; n < 40; n++) {
      const ms = drawInstant(random),
        changeMs = Math.max(zone(ms).fromMs, Date.UTC(1990));
      for (const at of [ms, changeMs, changeMs - 1000]) {
        assert.is(localTimestamp(zone, at).slice(0, 19).replace('T', ' '), icu.format(at), `${timeZone} at ${at}`);
      }
    }
  }
});

test('every zone covers the years 1 to 9999, and other names are unknown', () => {
  for (const name of [...Intl.supportedValuesOf('timeZone'), ...names, 'Asia/Kolkata', 'Europe/Kyiv', 'CET']) {
    for (const ms of ['0001-01-01', '2026-07-01', '9999-12-31'].map(Date.parse)) {
      const { fromMs, untilMs, offsetMs } = timeZoneNamed(name)(ms);
      assert.ok(fromMs <= ms && ms < untilMs && Math.abs(offsetMs) < dayMs, name);
    }
  }
  for (const name of ['', 'europe/berlin', 'Europe', 'Europe/BERLIN', '+02:00', '2026-01-01T00:00Z', 'constructor'])
    assert.is(timeZoneNamed(name), null);
});

for (const [what, name, schedule, from, expected] of [
  [
    'a skipped time does not run',
    'Europe/Berlin',
    '30 2 * * *',
    '2026-03-28',
    ['2026-03-28T02:30:00+01:00', '2026-03-30T02:30:00+02:00'],
  ],
  [
    'a repeated time runs twice',
    'America/New_York',
    '30 1 * * *',
    '2026-11-01',
    ['2026-11-01T01:30:00-04:00', '2026-11-01T01:30:00-05:00', '2026-11-02T01:30:00-05:00'],
  ],
  ['weekdays are local', 'Asia/Kathmandu', '0 0 * * mon', '2026-01-01', ['2026-01-05T00:00:00+05:45']],
  ['a leap day is found', 'Europe/London', '0 0 29 2 *', '2096-03-01', ['2104-02-29T00:00:00Z']],
  ['@every counts elapsed time', 'Europe/Berlin', '@every 24h', '2026-03-29', ['2026-03-30T02:00:00+02:00']],
]) {
  test(what, () => {
    const zone = timeZoneNamed(name);
    let ms = Date.parse(from);
    assert.equal(
      expected.map(() => localTimestamp(zone, (ms = localTimeAfter(parseSchedule(schedule), zone, ms)))),
      expected,
    );
  });
}

test('around a clock change, both searches agree with checking every quarter of an hour', () => {
  const random = createRandom(2);
  for (let n = 0; n < 100; n++) {
    const zone = timeZoneNamed(names[n % names.length]),
      hour = random.below(4),
      minute = 15 * random.below(4);
    const schedule = parseSchedule(`${minute} ${hour} * * *`);
    const startMs = (Math.floor(Math.max(0, zone(drawInstant(random)).fromMs) / dayMs) - 2) * dayMs;
    const due = Array.from({ length: 5 * 96 }, (_, step) => startMs + step * 15 * minuteMs).filter((ms) => {
      const local = new Date(ms + zone(ms).offsetMs);
      return local.getUTCHours() === hour && local.getUTCMinutes() === minute;
    });
    for (const [previous, ms] of due.slice(1).entries()) {
      assert.is(localTimeAfter(schedule, zone, due[previous]), ms);
      assert.is(localTimeUpTo(schedule, zone, startMs, ms), ms);
      assert.is(localTimeUpTo(schedule, zone, startMs - 1, ms - 1), due[previous]);
      assert.is(localTimeUpTo(schedule, zone, due[previous], ms - 1), null);
    }
  }
});

test("a crontab's fixed time is due once a day, when the clock first shows it or a later time", () => {
  const random = createRandom(3);
  for (let n = 0; n < 100; n++) {
    const zone = timeZoneNamed(names[n % names.length]);
    const minutes = 15 * random.below(16);
    const schedule = parseCrontab(`${minutes % 60} ${Math.floor(minutes / 60)} * * *`);
    const startMs = (Math.floor(Math.max(0, zone(drawInstant(random)).fromMs) / dayMs) - 2) * dayMs;
    const dayOf = (ms) => Math.floor((ms + zone(ms).offsetMs - minutes * minuteMs) / dayMs);
    const quarters = Array.from({ length: 5 * 96 }, (_, step) => startMs + step * 15 * minuteMs);
    const steps = quarters.flatMap((ms) => (zone(ms).untilMs < ms + 15 * minuteMs ? [ms, zone(ms).untilMs] : ms));
    const due = [...Map.groupBy(steps, dayOf).values()].slice(1).map(([first]) => first);
    for (const ms of steps.filter((each) => each >= due[0] && each < due.at(-1))) {
      const last = due.findLast((each) => each <= ms);
      assert.is(
        localTimeAfter(schedule, zone, ms),
        due.find((each) => each > ms),
      );
      assert.is(localTimeUpTo(schedule, zone, startMs, ms), last);
      assert.is(localTimeUpTo(schedule, zone, last, ms), null);
    }
  }
});

test('a crontab with a star for its hour follows the clock through a repeated hour', () => {
  const firstMs = Date.parse('2026-10-25T00:00Z');
  assert.is(localTimeAfter(parseCrontab('@hourly'), timeZoneNamed('Europe/Berlin'), firstMs), firstMs + 60 * minuteMs);
});

test.run();
