// Package objects defines the keys and values that the client writes and expects, and that the ceiling sends.
package objects

import (
	"bytes"
	"fmt"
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

var fillers = [...][]byte{Created: filler("c"), Overwritten: filler("o"), Updated: filler("u")}

func filler(letter string) []byte { return bytes.Repeat([]byte(letter), ValueBytes-digits) }

func Key(number int) string {
	return fmt.Sprintf("%sns-%03d/pod-%0*d", Prefix, number%Namespaces, digits, number)
}

// Namespace is the prefix of its keys.
func Namespace(number int) string { return fmt.Sprintf("%sns-%03d/", Prefix, number) }

// CountIn tells how many of all objects a namespace has.
func CountIn(namespace, all int) int { return (all - namespace + Namespaces - 1) / Namespaces }

func Value(key string, generation Generation) string {
	return key[len(key)-digits:] + string(fillers[generation])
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
	return bytes.HasPrefix(value, key[len(key)-digits:]) && bytes.Equal(value[digits:], fillers[generation])
}
