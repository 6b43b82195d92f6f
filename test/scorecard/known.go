package scorecard

// KnownMistakes are the rows that the judges get wrong.
var KnownMistakes = []KnownMistake{}
