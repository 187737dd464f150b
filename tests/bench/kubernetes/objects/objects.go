// Package objects defines the keys and values that the client writes and expects, and that the ceiling sends.
package objects

import (
	"bytes"
	"fmt"
	"strings"
)

const (
	Prefix     = "/registry/pods/"
	Namespaces = 100
	ValueBytes = 2000
	digits     = 8 // of the number that ends a key and begins its value
)

// A Generation tells which phase of the benchmark wrote a value.
type Generation int

const (
	Created Generation = iota
	Overwritten
	Updated
)

var fillers = [...]string{Created: filler("c"), Overwritten: filler("o"), Updated: filler("u")}

var pods []string // if there are any, they replace the fillers

// UsePods chooses between realistic values and repeated letters.
func UsePods(uses bool) {
	if !uses {
		pods = nil
	} else if pods == nil {
		pods = Pods(1009)
	}
}

// Pod returns one of many, or "" without UsePods.
func Pod(number int) string {
	if pods == nil {
		return ""
	}
	return pods[number%len(pods)]
}

// MeanBytes is the size of an average value.
func MeanBytes() int {
	if pods == nil {
		return ValueBytes
	}
	return len(strings.Join(pods, "")) / len(pods)
}

func rest(number int, generation Generation) string {
	if pods == nil {
		return fillers[generation]
	}
	return Pod(number + int(generation))[digits:]
}

func filler(letter string) string { return strings.Repeat(letter, ValueBytes-digits) }

func Key(number int) string {
	return fmt.Sprintf("%sns-%03d/pod-%0*d", Prefix, number%Namespaces, digits, number)
}

// Namespace is the prefix of its keys.
func Namespace(number int) string { return fmt.Sprintf("%sns-%03d/", Prefix, number) }

// CountIn tells how many of all objects a namespace has.
func CountIn(namespace, all int) int { return (all - namespace + Namespaces - 1) / Namespaces }

func Value(key string, generation Generation) string {
	return key[len(key)-digits:] + rest(Number([]byte(key)), generation)
}

// Number is the inverse of Key, or -1.
func Number(key []byte) (number int) {
	if len(key) != len(Prefix+"ns-000/pod-")+digits {
		return -1
	}
	for _, digit := range key[len(key)-digits:] {
		number = number*10 + int(digit-'0')
	}
	return number
}

// IsValue compares with Value, without allocating.
func IsValue(value, key []byte, generation Generation) bool {
	return bytes.HasPrefix(value, key[len(key)-digits:]) && string(value[digits:]) == rest(Number(key), generation)
}
