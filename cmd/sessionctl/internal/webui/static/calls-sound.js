// The tones of a call, and the level of the microphone.

/** @type {AudioContext | null} */
let shared = null;

function context() {
  shared = shared || new AudioContext();
  shared.resume(); // a page may not play before its first click; the notification covers that
  return shared;
}

// Each tone repeats its notes: frequency in hertz, start and length in seconds.
const tones = {
  ring: {every: 2500, notes: [[659, 0, .18], [831, .2, .18], [988, .4, .35], [831, .9, .18], [988, 1.1, .35]]},
  ringback: {every: 4000, notes: [[425, 0, 1]]},
};

let playing = '';
let timer = 0;

/** @type {GainNode | null} */
let output = null;

/**
 * Plays a tone until another is asked for.
 * @param {'' | 'ring' | 'ringback'} name
 */
export function tone(name) {
  if (name === playing) return;
  playing = name;
  clearInterval(timer);
  if (output) output.disconnect();
  if (!name) return;
  const audio = context();
  const out = output = new GainNode(audio);
  out.connect(audio.destination);
  const play = () => tones[name].notes.forEach(([frequency, start, length]) => {
    const at = audio.currentTime + start;
    const oscillator = new OscillatorNode(audio, {frequency});
    const envelope = new GainNode(audio, {gain: 0});
    envelope.gain.setTargetAtTime(.12, at, .01).setTargetAtTime(0, at + length - .05, .03);
    oscillator.connect(envelope).connect(out);
    oscillator.start(at);
    oscillator.stop(at + length + .2);
  });
  play();
  timer = setInterval(() => audio.state === 'running' && play(), tones[name].every);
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
