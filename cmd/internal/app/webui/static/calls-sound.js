// The tones of a call, and the level of the microphone.

/** @type {AudioContext | null} */
let shared = null;

function context() {
  shared = shared || new AudioContext();
  shared.resume().catch(() => {}); // a page may not play before its first click; see mayPlay
  return shared;
}

/** Lets the page play tones from now on. WebKit allows that only if this runs during a tap. */
export function unlock() {
  context();
}

/**
 * Returns a track that repeats another a second later.
 * @param {MediaStream} stream
 */
export function delayed(stream) {
  const audio = context();
  const out = audio.createMediaStreamDestination();
  audio.createMediaStreamSource(stream).connect(new DelayNode(audio, {delayTime: 1})).connect(out);
  return out.stream.getTracks()[0];
}

/** Reports whether the browser lets this page play sound. */
export function mayPlay() {
  const {userActivation} = navigator;
  return Boolean(shared && shared.state === 'running') || !userActivation || userActivation.hasBeenActive;
}

// Each tone repeats its notes: frequency in hertz, start and length in seconds.
const tones = {
  ring: {every: 2500, notes: [[659, 0, .18], [831, .2, .18], [988, .4, .35], [831, .9, .18], [988, 1.1, .35]]},
  ringback: {every: 4000, notes: [[425, 0, 1]]},
  reconnecting: {every: 3000, notes: [[425, 0, .12], [425, .25, .12]]},
  dropped: {every: 0, notes: [[622, 0, .2], [494, .25, .2], [370, .5, .4]]},
};

let playing = '';
let timer = 0;

/** @type {GainNode | null} */
let output = null;

/**
 * Plays a tone once.
 * @param {keyof typeof tones} name
 * @param {AudioNode} [out]
 */
export function chime(name, out = context().destination) {
  const audio = context();
  for (const [frequency, start, length] of tones[name].notes) {
    const at = audio.currentTime + start;
    const oscillator = new OscillatorNode(audio, {frequency});
    const envelope = new GainNode(audio, {gain: 0});
    envelope.gain.setTargetAtTime(.12, at, .01).setTargetAtTime(0, at + length - .05, .03);
    oscillator.connect(envelope).connect(out);
    oscillator.start(at);
    oscillator.stop(at + length + .2);
  }
}

/**
 * Plays a tone until another is asked for.
 * @param {'' | keyof typeof tones} name
 */
export function tone(name) {
  if (name === playing) return;
  playing = name;
  clearInterval(timer);
  if (output) output.disconnect();
  if (!name) return;
  const out = new GainNode(context());
  output = out;
  out.connect(context().destination);
  if (name !== 'reconnecting') chime(name, out); // a short gap needs no tone
  timer = setInterval(() => context().state === 'running' && chime(name, out), tones[name].every);
}

/** @type {{track: MediaStreamTrack, source: AudioNode, analyser: AnalyserNode} | null} */
let measured = null;

/**
 * Returns the loudness of a track, from 0 to 1.
 * @param {MediaStreamTrack | null} track
 */
export function level(track) {
  if (measured && measured.track !== track) {
    measured.source.disconnect();
    measured = null;
  }
  if (!track) return 0;
  if (!measured) {
    const source = context().createMediaStreamSource(new MediaStream([track]));
    measured = {track, source, analyser: context().createAnalyser()};
    source.connect(measured.analyser);
  }
  const samples = new Float32Array(measured.analyser.fftSize);
  measured.analyser.getFloatTimeDomainData(samples);
  return Math.sqrt(Math.max(0, ...samples));
}
