// The microphone, the camera and the peer connections of a call. Each connection can reach only a TURN server, which
// carries its packets: that of the client process, or in the web app that of the relay. The page sends no address.
import {delayed} from './calls-sound.js';
import {on, request} from './socket.js';

/**
 * @typedef {object} Peer
 * @property {RTCPeerConnection} connection
 * @property {HTMLAudioElement} speaker
 * @property {MediaStream} video
 * @property {boolean} echo it is the far end of a test call, and returns what it receives
 * @property {number} search the timer that runs until it has reached the TURN server
 */

/**
 * By link.
 * @type {Map<string, Peer>}
 */
export const peers = new Map();

/** @typedef {'microphone' | 'camera' | 'screen'} Source */

/** @type {Record<Source, MediaStreamTrack | null>} */
export const tracks = {microphone: null, camera: null, screen: null};

/**
 * Returns the device that the user chose, or ''.
 * @param {string} kind as in MediaDeviceInfo
 */
export const chosen = (kind) => localStorage.getItem(`starling-${kind}`) || '';

/**
 * Stores a choice of device, and applies it to the call.
 * @param {string} kind
 * @param {string} id
 */
export async function choose(kind, id) {
  localStorage.setItem(`starling-${kind}`, id);
  if (kind === 'videoinput') facing = '';
  if (kind === 'audiooutput') peers.forEach(({speaker}) => route(speaker));
  else if (kind === 'audioinput') await capture('microphone');
  else if (tracks.camera) await capture('camera');
}

/** The side that the user has switched the camera to in this call, or ''. */
let facing = '';

/** Changes between the front and the back camera, or to the next one if they have no sides. */
export async function switchCamera() {
  if (!tracks.camera) return;
  const {facingMode, deviceId} = tracks.camera.getSettings();
  if (facingMode) {
    facing = facingMode === 'environment' ? 'user' : 'environment';
    return capture('camera');
  }
  const cameras = (await navigator.mediaDevices.enumerateDevices()).filter(({kind}) => kind === 'videoinput');
  const next = cameras.findIndex((camera) => camera.deviceId === deviceId) + 1;
  return choose('videoinput', cameras[next % cameras.length].deviceId);
}

/** @param {HTMLAudioElement & {setSinkId?: (id: string) => Promise<void>}} speaker */
function route(speaker) {
  if (speaker.setSinkId) speaker.setSinkId(chosen('audiooutput')).catch(() => {}); // unplugged: the default plays
}

/** Plays the participants' sound. If the browser refuses, a button asks for a tap. */
export async function play() {
  const speakers = [...peers.values()].map(({speaker}) => speaker).filter(({srcObject}) => srcObject);
  const results = await Promise.allSettled(speakers.map((speaker) => speaker.play()));
  document.body.toggleAttribute('data-call-blocked',
    results.some((result) => result.status === 'rejected' && result.reason.name === 'NotAllowedError'));
}

/** Reports whether the browser or the system has taken the microphone, as for a telephone call. */
export const isSuspended = () => Boolean(tracks.microphone && tracks.microphone.muted);

/** Fires "change" when a source starts, stops or is suspended. */
export const sources = new EventTarget();

/** Counts calls, so that a permission that is granted after its call has ended captures nothing. */
let generation = 0;

/**
 * Starts a source, or replaces its device. It rejects if the user or the browser refuses.
 * @param {Source} source
 */
export async function capture(source) {
  const asked = generation;
  const devices = navigator.mediaDevices;
  const present = (await devices.enumerateDevices()).map(({deviceId}) => deviceId);
  const [microphone, camera] = ['audioinput', 'videoinput'].map(chosen)
    .map((id) => id && present.includes(id) ? {exact: id} : undefined);
  const side = facing || !camera ? {facingMode: facing || 'user'} : {deviceId: camera};
  const replaced = source === 'camera' && tracks.camera;
  if (replaced) replaced.stop(); // many phones cannot open two cameras at once
  const stream = await {
    microphone: () => devices.getUserMedia({audio: {deviceId: microphone, channelCount: 1}}),
    camera: () => devices.getUserMedia({video: {...side, width: 960, height: 540, frameRate: 24}}),
    screen: () => devices.getDisplayMedia({video: {frameRate: 10}}),
  }[source]().catch((error) => {
    if (replaced && tracks.camera === replaced) release('camera');
    throw error;
  });
  const [track] = stream.getTracks();
  if (asked !== generation) return track.stop();
  if (source === 'screen') track.contentHint = 'detail';
  if (source === 'microphone') track.enabled = !muted;
  track.onended = () => { // unplugged, or the browser's own button has ended the sharing
    release(source);
    if (source === 'microphone') capture(source).catch(() => {});
  };
  track.onmute = track.onunmute = () => {
    play(); // WebKit pauses playback too
    sources.dispatchEvent(new Event('change'));
  };
  release(source, track);
}

/**
 * Stops a source.
 * @param {Source} source
 * @param {MediaStreamTrack | null} [replacement]
 */
export function release(source, replacement = null) {
  const old = tracks[source];
  if (old) old.stop();
  tracks[source] = replacement;
  peers.forEach(send);
  sources.dispatchEvent(new Event('change'));
}

export let muted = false;

/** @param {boolean} on */
export function mute(on) {
  muted = on;
  if (tracks.microphone) tracks.microphone.enabled = !on; // silence is sent, so the traffic does not change
  sources.dispatchEvent(new Event('change'));
}

/** Stops all sources and connections. */
export function stop() {
  generation++;
  muted = false;
  facing = '';
  peers.forEach((_, link) => close(link));
  for (const source of /** @type {Source[]} */ (Object.keys(tracks))) release(source);
}

// Bits a second of video, for all participants together.
const videoBudget = 1500000;

/**
 * Gives a connection the current tracks and its share of the budget. No new offer is needed.
 * @param {Peer} peer
 */
async function send({connection, echo}) {
  const [audio, video] = connection.getTransceivers().map(({sender}) => sender);
  if (!video || echo) return;
  try {
    await Promise.all([audio.replaceTrack(tracks.microphone), video.replaceTrack(tracks.screen || tracks.camera)]);
    const parameters = video.getParameters();
    for (const encoding of parameters.encodings || []) {
      encoding.maxBitrate = Math.floor(videoBudget / peers.size);
      encoding.scaleResolutionDownBy = tracks.screen || peers.size < 2 ? 1 : peers.size < 4 ? 1.5 : 3;
    }
    await video.setParameters(parameters);
  } catch (error) {
    // The connection has closed, or is not negotiated yet; this runs again when it connects.
  }
}

/** @typedef {{urls: string[] | null, username: string, credential: string}} Access */
/** @typedef {{Link: number, Name: string, SDP: string, TURN: Access, Echo: boolean}} Step */

const inFirefox = navigator.userAgent.includes('Firefox/');

/**
 * @param {Access} turn
 * @returns {RTCConfiguration}
 */
function configuration(turn) {
  // Firefox ignores a TURN server at a literal loopback address.
  const urls = (turn.urls || []).map((url) => inFirefox ? url.replace(':127.0.0.1:', ':localhost:') : url);
  return {iceTransportPolicy: 'relay', bundlePolicy: 'max-bundle', iceServers: urls.length ? [{...turn, urls}] : []};
}

const padScript = '/static/calls-pad.js';
const padPolicy = /** @type {any} */ (window.trustedTypes &&
  window.trustedTypes.createPolicy('padding', /** @type {any} */ ({createScriptURL: () => padScript})));

/** @type {Worker | null} */
let padder = null;

/**
 * Gives a sender's packets one size. The browsers that lack the transform keep the bit rate constant when asked.
 * @param {RTCRtpSender & {transform?: unknown}} sender
 */
function pad(sender) {
  const Transform = /** @type {any} */ (window).RTCRtpScriptTransform;
  if (!Transform) return;
  padder = padder || new Worker(padPolicy ? padPolicy.createScriptURL(padScript) : padScript, {type: 'module'});
  sender.transform = new Transform(padder);
}

/** Milliseconds after which a TURN server that has not answered is reported. */
const reachWithin = 5000;

/**
 * Reports it unless a connection soon has a candidate.
 * @param {string} link
 * @param {Peer} peer
 * @param {Access} turn
 */
function expectCandidate(link, peer, turn) {
  clearTimeout(peer.search);
  peer.search = setTimeout(() => {
    const onlyUDP = (turn.urls || []).every((url) => url.endsWith('=udp'));
    request('call.unreachable', {link});
    sources.dispatchEvent(new CustomEvent('unreachable', {detail: onlyUDP}));
  }, reachWithin);
}

/**
 * @param {Peer} peer
 * @param {RTCTrackEvent} event
 */
function receive(peer, {track, transceiver}) {
  const stream = new MediaStream([track]);
  if (peer.echo) transceiver.sender.replaceTrack(track.kind === 'audio' ? delayed(stream) : track);
  if (track.kind === 'video') return peer.video.addTrack(track);
  peer.speaker.muted = peer.echo; // Chromium decodes a track only while an element plays it
  peer.speaker.srcObject = stream;
  route(peer.speaker);
  play();
}

/**
 * @param {string} link
 * @param {Step} step
 */
function open(link, {TURN: turn, Echo: echo}) {
  const connection = new RTCPeerConnection(configuration(turn));
  const peer = {connection, speaker: new Audio(), video: new MediaStream(), echo, search: 0};
  peers.set(link, peer);
  connection.ontrack = (event) => receive(peer, event);
  connection.onicecandidate = ({candidate}) => candidate && candidate.candidate && clearTimeout(peer.search);
  connection.onconnectionstatechange = () => {
    const state = connection.connectionState;
    // The client restarts ICE. It notices a lost path by itself, but only slowly if the page sends no audio.
    if (state === 'failed' || state === 'disconnected' && !tracks.microphone) request('call.failed', {link});
    if (state !== 'connected') return;
    request('call.connected', {link});
    peers.forEach(send);
  };
  sources.dispatchEvent(new Event('peer'));
  return peer;
}

/** @param {string} link */
function close(link) {
  const peer = peers.get(link);
  if (!peer) return;
  peers.delete(link);
  clearTimeout(peer.search);
  peer.connection.close();
  peer.speaker.srcObject = null;
  peers.forEach(send);
  play();
}

/**
 * Applies the peer's description.
 * @param {RTCPeerConnection} connection
 * @param {'offer' | 'answer'} type
 * @param {string} sdp
 */
function setRemote(connection, type, sdp) {
  // The peaks of Firefox's variable bit rate must fit into the padded size.
  if (inFirefox) sdp = sdp.replace(/maxaveragebitrate=\d+/, 'maxaveragebitrate=20000');
  return connection.setRemoteDescription({type, sdp});
}

/**
 * Restarts ICE in the direction of the first negotiation, which keeps the DTLS roles.
 * @param {RTCPeerConnection} connection
 * @param {Step} step has the peer's description with new credentials
 */
async function restart(connection, {SDP: sdp, TURN: turn}) {
  connection.setConfiguration({...connection.getConfiguration(), ...configuration(turn)});
  if (sdp.includes('a=setup:actpass')) {
    await setRemote(connection, 'offer', sdp);
    await connection.setLocalDescription(await connection.createAnswer());
  } else {
    await connection.setLocalDescription(await connection.createOffer({iceRestart: true}));
    await setRemote(connection, 'answer', sdp);
  }
  return /** @type {RTCSessionDescription} */ (connection.localDescription).sdp;
}

/**
 * Runs one step of a negotiation, and returns this side's description.
 * @param {string} link
 * @param {Step} step
 */
async function negotiate(link, step) {
  const offers = step.Name === 'offer';
  const peer = offers || step.Name === 'answer' ? open(link, step) : peers.get(link);
  if (!peer) return '';
  const {connection} = peer;
  if (step.Name === 'accept') return setRemote(connection, 'answer', step.SDP).then(() => '');
  expectCandidate(link, peer, step.TURN);
  if (step.Name === 'restart') return restart(connection, step);
  if (offers) ['audio', 'video'].forEach((kind) => connection.addTransceiver(kind));
  else await setRemote(connection, 'offer', step.SDP);
  pad(connection.getTransceivers()[0].sender);
  connection.getTransceivers().forEach((transceiver) => transceiver.direction = 'sendrecv');
  await send(peer);
  const description = await (offers ? connection.createOffer() : connection.createAnswer());
  await connection.setLocalDescription(description);
  return description.sdp;
}

on('call-step', (/** @type {Step} */ step) => {
  const link = String(step.Link);
  if (step.Name === 'close') return close(link);
  negotiate(link, step).then((sdp) => request('call.described', {link, sdp}),
    (error) => request('call.described', {link, error: String(error)}));
});
