#!/usr/bin/env bash
# Writes the sample files. Needs ffmpeg, exiftool, heif-enc, avifenc and img2webp.
set -euo pipefail
cd "$(dirname "$0")"
tmp=$(mktemp -d)
trap 'rm -r "$tmp"' EXIT

ff() { ffmpeg -v error -y "$@"; }
tags=(-metadata location=+48.8584+002.2945/ -metadata title=SECRET -metadata creation_time=2020-02-03T04:05:06Z)
tag() {
  exiftool -q -overwrite_original -GPSLatitude=48.8584 -GPSLongitude=2.2945 -Make=SECRET -Model=SECRET \
    -DateTimeOriginal='2020:02:03 04:05:06' -XMP:City=SECRET "$@"
}
video=(-f lavfi -i testsrc=s=64x48:d=0.3:r=10 -f lavfi -i sine=d=0.3)
tone=(-f lavfi -i sine=d=0.3)

ff -f lavfi -i testsrc=s=64x64 -frames 2 "$tmp/%d.png"
heif-enc -q 20 -o photo.heic "$tmp/1.png"
avifenc --min 50 --max 60 "$tmp/1.png" photo.avif >/dev/null
ff -i "$tmp/1.png" -q 20 adobe.jpg
tag photo.heic photo.avif
tag -ColorSpace#=65535 -InteropIndex#=R03 -Gamma=2.2 -Orientation#=6 adobe.jpg
img2webp -lossy -q 10 "$tmp/1.png" "$tmp/2.png" -o animated.webp

ff "${video[@]}" -pix_fmt yuv420p -b:a 16k "${tags[@]}" -metadata:s:v handler_name=SECRET video.mp4
tag video.mp4
ff "${video[@]}" -pix_fmt yuv420p -b:a 16k "${tags[@]}" -timecode 04:05:06:01 -movflags use_metadata_tags video.mov
ff "${video[@]}" -pix_fmt yuv420p -b:a 16k "${tags[@]}" -movflags frag_keyframe+empty_moov fragmented.mp4
printf '1\n00:00:00,000 --> 00:00:00,200\nposition 48.8584\n' >"$tmp/positions.srt"
ff "${video[@]}" -i "$tmp/positions.srt" -pix_fmt yuv420p -b:a 16k -c:s mov_text subtitles.mp4
ff "${tone[@]}" -b:a 16k "${tags[@]}" sound.m4a
ff "${tone[@]}" -c:a libopus -b:a 16k "${tags[@]}" opus.ogg
ff "${tone[@]}" -c:a libvorbis "${tags[@]}" vorbis.ogg
ff -f lavfi -i sine=d=0.05 -c:a flac "${tags[@]}" flac.ogg
ff -f lavfi -i sine=d=0.05:r=8000 -c:a pcm_s24le "${tags[@]}" sound.wav

# One second each of silence, tone and silence, at a constant bit rate, with timestamps from 600 s.
ff -f lavfi -i 'aevalsrc=0.5*sin(2000*t)*between(t\,1\,2):d=3' -c:a libopus -b:a 12k -vbr off \
  -output_ts_offset 600 offset.ogg
ff -f lavfi -i testsrc=s=64x48:r=2:d=1 -c:v libaom-av1 animated.avif
ff -f lavfi -i testsrc=s=120x60 -frames:v 1 turned.webp && exiftool -overwrite_original -n -Orientation=6 turned.webp
