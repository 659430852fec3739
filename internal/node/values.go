package node

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/go-viper/mapstructure/v2"

	"github.com/starling-swarm/starling/internal/text/input"
)

// A Size is a number of bytes. A configuration may give it with a unit, as input.Size describes.
type Size int

// valueHooks parse the values that YAML has no type for, and those from flags and the environment. Numbers pass through
// them too, because mapstructure would cut 1.5 to 1, and take 10 for as many nanoseconds.
var valueHooks = mapstructure.ComposeDecodeHookFunc(
	scalarHook(strconv.ParseBool), scalarHook(strconv.Atoi), scalarHook(input.Duration), scalarHook(parseSize), listHook)

// typeNames describe the types of the keys for errors.
var typeNames = map[reflect.Type]string{
	reflect.TypeFor[string]():        "string",
	reflect.TypeFor[[]string]():      "list of strings",
	reflect.TypeFor[bool]():          "boolean (true or false)",
	reflect.TypeFor[int]():           "whole number",
	reflect.TypeFor[time.Duration](): "duration such as 10s",
	reflect.TypeFor[Size]():          "size such as 4096, 200MB or 1.5GiB",
}

// convert converts v, a YAML value or a string, to the type of like.
func convert(v, like any) (any, error) {
	to := reflect.TypeOf(like)
	if v == nil && to.Kind() != reflect.String && to.Kind() != reflect.Slice {
		return nil, errors.New("has no value, want a " + typeNames[to]) // mapstructure would make it zero
	}
	out := reflect.New(to)
	decoder, err := mapstructure.NewDecoder(&mapstructure.DecoderConfig{Result: out.Interface(), DecodeHook: valueHooks})
	if err != nil {
		return nil, err
	}
	if decoder.Decode(v) != nil {
		return nil, fmt.Errorf("%v is not a %s", v, typeNames[to])
	}
	return out.Elem().Interface(), nil
}

// scalarHook returns a hook that parses every value of type T from its text.
func scalarHook[T any](parse func(string) (T, error)) mapstructure.DecodeHookFuncType {
	return func(_, to reflect.Type, v any) (any, error) {
		if to != reflect.TypeFor[T]() {
			return v, nil
		}
		return parse(fmt.Sprint(v))
	}
}

// listHook splits a string at its commas.
func listHook(_, to reflect.Type, v any) (any, error) {
	text, isText := v.(string)
	if !isText || to.Kind() != reflect.Slice {
		return v, nil
	}
	list := []string{}
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			list = append(list, part)
		}
	}
	return list, nil
}

func parseSize(text string) (Size, error) {
	n, err := input.Size(text)
	return Size(min(n, math.MaxInt)), err
}
