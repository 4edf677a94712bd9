package chats

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/guess"
)

// Each line of a chat begins with its time, in the form of the phone's country: "[31.12.25, 10:00:05] Name: …" on an iPhone, "12/31/25, 10:00 PM - Name: …" on Android,
// "2025. 12. 31. 오후 10:00 - Name: …" in Korea, and "22:00, 31/12/2025 - Name: …" in Vietnam. What is copied from WhatsApp Web has "[10:00 PM, 12/31/2025] Name: …".
const (
	whatsAppDate  = `(?P<first>\d{1,4})(?: ?[./-] ?|年)(?P<second>\d{1,2})(?: ?[./-] ?|月)(?P<third>\d{1,4})[日.]?`
	whatsAppClock = `(?P<clock>\d{1,2}(?:[:.]| h )\d{2}(?:(?:[:.]| min )\d{2}(?: s)?)?)`
	whatsAppEnd   = `(?: ?(?P<behind>[^\d\[\]: –-][^\d\[\]:–-]{0,7}?))?(?:\] ?| [–-] |: )`
)

var whatsAppLines = []*regexp.Regexp{
	regexp.MustCompile(`^\[?(?:AP )?` + whatsAppDate + `(?P<before>[^\d\[\]:]{1,14}?)` + whatsAppClock + whatsAppEnd),
	regexp.MustCompile(`^\[?` + whatsAppClock + `(?P<before> ?[AaPp]\.? ?[Mm]\.?)?,? ` + whatsAppDate + whatsAppEnd),
}

// stampMax is how much of a line its time may take.
const stampMax = 80

// stamp is the time that a message begins with.
type stamp struct {
	// date has its numbers as they stand there, clock is 22:01 or 10:01 PM.
	date  [3]int
	clock string
	dateForm
}

// dateForm is how a phone writes dates: what stands behind the first number, and whether there are brackets around and Arabic words behind.
type dateForm struct {
	sign            byte
	bracket, arabic bool
	// korean: 25. 12. 31. is a day of 2025.
	korean bool
}

// String is the date, for a person.
func (s stamp) String() string { return fmt.Sprintf("%d/%d/%d", s.date[0], s.date[1], s.date[2]) }

// readStamp reads the time that a line begins with, and returns what stands behind it. A continued message has none.
func readStamp(line string) (at stamp, rest string, ok bool) {
	plain, places := plainStart(line)
	if len(plain) == 0 || plain[0] != '[' && (plain[0] < '0' || plain[0] > '9') {
		return at, "", false
	}
	for _, form := range whatsAppLines {
		m := form.FindSubmatchIndex(plain)
		if m == nil {
			continue
		}
		part := func(name string) string {
			if i := form.SubexpIndex(name); i >= 0 && m[2*i] >= 0 {
				return string(plain[m[2*i]:m[2*i+1]])
			}
			return ""
		}
		word := func(name string) string {
			return strings.ToLower(strings.Map(func(r rune) rune {
				if strings.ContainsRune(" .,", r) {
					return -1
				}
				return r
			}, part(name)))
		}
		half, behind := guess.Halves[word("before")], word("behind")
		if behind != "" && behind != "uhr" && behind != "h" {
			if half = guess.Halves[behind]; half == "" {
				continue
			}
		}
		for i, name := range []string{"first", "second", "third"} {
			at.date[i], _ = strconv.Atoi(part(name)) // it has up to four digits
		}
		first, third := m[2*form.SubexpIndex("first")+1], m[2*form.SubexpIndex("third")+1]
		at.dateForm = dateForm{sign: plain[first], bracket: plain[0] == '[', arabic: strings.ContainsFunc(part("before")+behind, isArabic),
			korean: at.date[2] < 100 && bytes.HasPrefix(plain[first:], []byte(". ")) && bytes.HasPrefix(plain[third:], []byte(". "))}
		at.clock = strings.NewReplacer(".", ":", " h ", ":", " min ", ":", " s", "").Replace(part("clock"))
		if half != "" {
			at.clock += " " + half
		}
		return at, line[places[m[1]]:], true
	}
	return at, "", false
}

func isArabic(r rune) bool { return unicode.Is(unicode.Arabic, r) }

// plainStart writes the beginning of a line with plain digits and spaces, and without signs for the direction of writing. places are where each byte stands in the line, and
// where the next one does.
func plainStart(line string) (plain []byte, places []int) {
	next := len(line)
	for i, r := range line {
		if len(plain) > stampMax {
			next = i
			break
		}
		switch {
		case unicode.Is(unicode.Cf, r):
			continue
		case unicode.IsSpace(r):
			r = ' '
		case r == '،':
			r = ','
		case r > unicode.MaxASCII && unicode.Is(unicode.Nd, r):
			r = guess.Digit(r)
		}
		for plain = utf8.AppendRune(plain, r); len(places) < len(plain); {
			places = append(places, i)
		}
	}
	return plain, append(places, next)
}

// IsWhatsApp reports whether a text begins as an exported chat does.
func IsWhatsApp(head []byte) bool {
	line, _, _ := strings.Cut(strings.TrimLeft(string(head), "\ufeff\r\n"), "\n")
	_, _, ok := readStamp(strings.TrimRight(line, "\r"))
	return ok
}

// whatsApp reads an exported chat and gives its messages to days. name is its file's, which has the name of the chat.
func whatsApp(r io.Reader, name string, days *dayOrder) error {
	in, chat := bufio.NewReader(r), chatName(name)
	newline := byte('\n')
	if head, _ := in.Peek(headSize); bytes.IndexByte(head, newline) < 0 { // the next read has the error
		newline = '\r'
	}
	var m message
	var first, at stamp
	begun := false
	for {
		line, err := in.ReadString(newline)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		end := err != nil
		line = strings.TrimRight(line, " \r\n")
		switch next, rest, ok := readStamp(line); {
		case ok && (!begun || next.bracket == first.bracket): // otherwise it is a time within a message
			if !begun {
				first = next
			} else if err := days.add(m, at); err != nil {
				return err
			}
			begun, at, m = true, next, message{conversation: chat}
			m.author, m.body = parted(rest)
		case begun && (!end || line != ""): // a message of several lines
			m.body += "\n" + strings.ReplaceAll(line, "\u200e", "")
		}
		if end {
			break
		}
	}
	if !begun {
		return nil
	}
	return errors.Join(days.add(m, at), days.end())
}

// parted cuts a line into who wrote it and what. What the program itself says has no author, though a name within may have a colon: Ann changed the subject to “Soup: when?”.
func parted(line string) (author, body string) {
	line = strings.ReplaceAll(line, "\u200e", "") // stands before what the program says
	author, body, found := strings.Cut(line, ": ")
	if !found {
		author, found = strings.CutSuffix(line, ":")
	}
	quotes := 0
	for _, r := range author {
		if strings.ContainsRune("\"“”„«»", r) {
			quotes++
		}
	}
	if !found || quotes%2 == 1 {
		return "", line
	}
	return strings.Join(strings.Fields(author), " "), body // a narrow space follows the ~ of a stranger
}

var fileEnding = regexp.MustCompile(`(?i)(\.txt)?(\.zip)?$`)

// chatNames finds the chat's name in that of its file: "WhatsApp Chat with Ann.txt", in any language.
var chatNames = regexp.MustCompile(`^.*(?:WhatsApp|واتساب).*?(?: with | مع | mit | - | avec | con | com | met | med | z | s | с контактом | с )(.+)$`)

func chatName(file string) string {
	name := fileEnding.ReplaceAllString(file, "")
	if m := chatNames.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	if name == "_chat" {
		return "WhatsApp"
	}
	return name
}
