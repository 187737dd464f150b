/* One plot of lines over time, as an SVG picture. With the pointer or the arrow keys, the user chooses a moment, and
 * the legend shows the values of this moment; a screen reader says them. */

import {fill, h, svg} from '../core/dom.js';
import {timeText} from '../core/time.js';

const WIDTH = 480, HEIGHT = 170, LEFT = 44, RIGHT = 8, TOP = 18, BOTTOM = 20; // in units of the picture
const STEPS = [1, 2, 2.5, 5, 10]; // distances of lines on the axis, times a power of ten
const TICK_MS = 300000;

const clock = ms => new Date(ms).toLocaleTimeString([], {hour: '2-digit', minute: '2-digit'});

/** The distance of two or three lines that divide 0 to `max`. */
function stepOf(max) {
  const power = 10 ** Math.floor(Math.log10(max / 3));
  return power * STEPS.find(step => step * power >= max / 3);
}

const isKnown = Number.isFinite;
const lineOf = (style, path) => svg('path', {class: `line line${style % 6}`, d: path});

/** A line's path. It is interrupted where a value is missing; a single value becomes a dot. */
function pathOf(values, x, y) {
  return values.map((value, at) => !isKnown(value) ? '' : (isKnown(values[at - 1]) ? 'L' : 'M') +
    `${x(at).toFixed(1)} ${y(value).toFixed(1)}` + (isKnown(values[at + 1]) ? '' : 'h.01')).join('');
}

/**
 * makePlot({title, format, onchoose}) returns {element, show(data), choose(at)}. In `data`, `times` are in ms and have
 * equal distances; each of `lines` has a name, a style (a number), and for each time a value, unless it is not known;
 * `marks` are events: {at, text}.
 * onchoose(at) is called with an index of `times`, or null.
 */
export function makePlot({title, format, onchoose}) {
  const picture = svg('svg', {viewBox: `0 0 ${WIDTH} ${HEIGHT}`, tabindex: 0, role: 'slider', 'aria-label': title});
  const legend = h('ul', {class: 'legend'}), when = h('span', {class: 'faint'});
  const cursor = svg('line', {class: 'cursor', y1: TOP, y2: HEIGHT - BOTTOM, visibility: 'hidden'});
  let data = null, chosen = null;

  const x = at => LEFT + at * (WIDTH - LEFT - RIGHT) / (data.times.length - 1);

  function drawAxes(max, step, y) {
    const values = Array.from({length: Math.floor(max / step) + 1}, (_, line) => line * step);
    const first = Math.ceil(data.times[0] / TICK_MS) * TICK_MS, last = data.times.at(-1);
    const times = Array.from({length: Math.floor((last - first) / TICK_MS) + 1}, (_, tick) => first + tick * TICK_MS);
    const position = time => x((time - data.times[0]) / (data.times[1] - data.times[0]));
    return svg('g', {class: 'axes'},
      values.map(value => [svg('line', {x1: LEFT, x2: WIDTH - RIGHT, y1: y(value), y2: y(value)}),
                           svg('text', {x: LEFT - 5, y: y(value) + 4, 'text-anchor': 'end'}, format(value))]),
      times.map(position).map((left, tick) => [
        svg('line', {x1: left, x2: left, y1: HEIGHT - BOTTOM, y2: HEIGHT - BOTTOM + 4}),
        svg('text', {x: Math.min(left, WIDTH - RIGHT - 18), y: HEIGHT - 4, 'text-anchor': 'middle'},
          clock(times[tick]))]));
  }

  function drawMark({at, text}) {
    const isRight = at > data.times.length / 2;
    return svg('g', {class: 'event'}, svg('line', {x1: x(at), x2: x(at), y1: TOP - 6, y2: HEIGHT - BOTTOM}),
      svg('text', {x: x(at) + (isRight ? -4 : 4), y: TOP - 7, 'text-anchor': isRight ? 'end' : 'start'}, text));
  }

  function describe() {
    const at = chosen ?? data.times.length - 1;
    const texts = data.lines.map(({name, values}) => `${name}: ${isKnown(values[at]) ? format(values[at]) : 'no data'}`);
    const event = data.marks.find(mark => mark.at === at)?.text;
    fill(when, timeText(data.times[at]));
    [...legend.children].forEach((item, line) => { item.lastChild.textContent = texts[line]; });
    cursor.setAttribute('visibility', chosen === null ? 'hidden' : 'visible');
    cursor.setAttribute('x1', x(at));
    cursor.setAttribute('x2', x(at));
    picture.setAttribute('aria-valuenow', at);
    picture.setAttribute('aria-valuetext', [timeText(data.times[at]), event, ...texts].filter(Boolean).join(', '));
  }

  function show(next) {
    data = next;
    const max = Math.max(1, ...data.lines.flatMap(line => line.values.filter(isKnown)));
    const step = stepOf(max), top = Math.ceil(max / step) * step;
    const y = value => HEIGHT - BOTTOM - value / top * (HEIGHT - BOTTOM - TOP);
    fill(picture, drawAxes(top, step, y), data.marks.map(drawMark),
      data.lines.map(({values, style}) => lineOf(style, pathOf(values, x, y))), cursor);
    fill(legend, data.lines.map(({style}) => h('li', {},
      svg('svg', {viewBox: '0 0 24 8', 'aria-hidden': 'true'}, lineOf(style, 'M0 4H24')), h('span'))));
    picture.setAttribute('aria-valuemin', 0);
    picture.setAttribute('aria-valuemax', data.times.length - 1);
    describe();
  }

  const limit = at => Math.max(0, Math.min(data.times.length - 1, Math.round(at)));
  picture.addEventListener('pointermove', event => {
    const box = picture.getBoundingClientRect();
    const position = (event.clientX - box.left) / box.width * WIDTH;
    onchoose(limit((position - LEFT) / (WIDTH - LEFT - RIGHT) * (data.times.length - 1)));
  });
  picture.addEventListener('pointerleave', () => onchoose(null));
  picture.addEventListener('blur', () => onchoose(null));
  picture.addEventListener('keydown', event => {
    const last = data.times.length - 1, at = chosen ?? last;
    const next = {ArrowLeft: at - 1, ArrowRight: at + 1, PageUp: at - 12, PageDown: at + 12, Home: 0, End: last}[
      event.key];
    if (next === undefined)
      return;
    event.preventDefault();
    onchoose(limit(next));
  });

  return {
    element: h('figure', {class: 'plot'}, h('figcaption', {}, h('h3', {}, title), when), picture, legend),
    show,
    choose(at) {
      chosen = at;
      describe();
    },
  };
}
