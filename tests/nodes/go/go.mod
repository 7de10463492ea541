module broadcast

go 1.27

require github.com/jepsen-io/maelstrom/demo/go v0.0.0-20231031014016-1815896cad51
