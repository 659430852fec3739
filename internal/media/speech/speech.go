// Package speech measures whether speech has survived a call, and synthesizes some to send. Samples are one
// channel of 48 kHz, from -1 to 1.
package speech

import (
	"math"
	"time"

	"github.com/starling-swarm/starling/internal/media/opus"
)

const (
	step   = opus.Rate / 200 // 5 ms: the resolution of delays
	frame  = 4               // steps: loudness is measured over 20 ms
	window = 400             // steps: 2 s
)

// Synthesize returns vowel-like syllables with irregular pauses. Different seeds give unrelated rhythms.
func Synthesize(d time.Duration, seed uint32) []float32 {
	random := func(from, to float64) float64 {
		seed = seed*1664525 + 1013904223
		return from + (to-from)*float64(seed>>8)/(1<<24)
	}
	out := make([]float32, int(d.Seconds()*opus.Rate))
	for at := 0; at < len(out); at += int(random(0.02, 0.2) * opus.Rate) {
		size, pitch := int(random(0.08, 0.3)*opus.Rate), random(110, 190)
		loudness, formant := random(0.04, 0.16), random(400, 900)
		period := make([]float64, int(opus.Rate/pitch))
		for i := range period {
			for harmonic := 1.0; harmonic <= 12; harmonic++ {
				gain := 1 / (1 + math.Abs(harmonic*pitch-formant)/200)
				period[i] += gain * math.Sin(2*math.Pi*harmonic*float64(i)/float64(len(period)))
			}
		}
		for i := 0; i < size && at < len(out); i, at = i+1, at+1 {
			out[at] = float32(loudness * math.Sin(math.Pi*float64(i)/float64(size)) * period[i%len(period)])
		}
	}
	return out
}

// Similarity returns a correlation from -1 to 1 for each 2 s of sent: that of its loudness, in frames of
// 20 ms, with the best matching part of heard that begins at most maxShift earlier or later.
func Similarity(sent, heard []float32, maxShift time.Duration) (windows []float64) {
	a, b, most := loudness(sent), loudness(heard), int(maxShift.Seconds()*opus.Rate/step)
	for at := 0; at+window <= len(a)+frame; at += window {
		part, best := a[at:min(at+window, len(a))], 0.0
		for from := max(at-most, 0); from <= at+most && from+len(part) <= len(b); from++ {
			best = max(best, correlation(part, b[from:]))
		}
		windows = append(windows, best)
	}
	return windows
}

// loudness returns the root mean square of the frame that begins at each step.
func loudness(samples []float32) (out []float64) {
	for at := 0; at+frame*step <= len(samples); at += step {
		sum := 0.0
		for _, s := range samples[at : at+frame*step] {
			sum += float64(s * s)
		}
		out = append(out, math.Sqrt(sum/(frame*step)))
	}
	return out
}

func correlation(a, b []float64) float64 {
	var n, sumA, sumB, sumAA, sumBB, sumAB float64
	for i := 0; i < len(a); i += frame {
		n, sumA, sumB = n+1, sumA+a[i], sumB+b[i]
		sumAA, sumBB, sumAB = sumAA+a[i]*a[i], sumBB+b[i]*b[i], sumAB+a[i]*b[i]
	}
	spread := (n*sumAA - sumA*sumA) * (n*sumBB - sumB*sumB)
	if spread <= 1e-12 {
		return 0
	}
	return (n*sumAB - sumA*sumB) / math.Sqrt(spread)
}
