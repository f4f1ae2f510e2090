package changeagent

import (
	"encoding/json"
	"math/rand"
	"reflect"
	"testing"
)

func randomText(draw *rand.Rand) string {
	letters, text := []rune("ab\"\\/\n\r\t\b\x00<é😀,}]:"), []rune{}
	for len(text) == 0 || draw.Intn(5) > 0 {
		text = append(text, letters[draw.Intn(1+draw.Intn(len(letters)))])
	}
	return string(text)
}

func TestAChangeIsDecodedAsByEncodingJSON(t *testing.T) {
	draw := rand.New(rand.NewSource(1))
	for turn := 0; turn < 20000; turn++ {
		want := Change{ID: draw.Uint64(), UnixNano: draw.Int63(), Type: uint64(draw.Intn(2)), Key: randomText(draw),
			Delete: turn%5 == 0, Tags: []string{randomText(draw), randomText(draw)}, ContentType: randomText(draw),
			Headers: map[string]string{randomText(draw): randomText(draw), "empty": ""}, Data: []byte(randomText(draw))}
		sent := struct {
			Later []any  `json:"later"`
			Text  string `json:"data_text,omitempty"`
			Change
		}{Later: []any{1, map[string]string{"key": "}"}}, Change: want}
		if turn%2 == 0 {
			sent.Text, sent.Data = string(want.Data), nil
		}
		object, _ := json.Marshal(sent)
		if turn%3 == 0 {
			object, _ = json.MarshalIndent(sent, "", " ")
		}
		if _, err := decodeChange(object[:draw.Intn(len(object))]); err == nil {
			t.Fatalf("a part of %s was accepted", object)
		}
		got, err := decodeChange(object)
		for at := range object {
			object[at] = 0
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %v; want %+v", got, err, want)
		}
	}
}
