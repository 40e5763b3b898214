// Parses and prints parts. A part is a component with its settings, such as the codec `quantize:bits=4`.
//
//     part  = NAME [":" KEY "=" value {"," KEY "=" value}]
//     value = "[" part "]" | quoted text | marker path | anything up to the next comma
//
// A marker is a prefix such as `file:`. The `SettingSyntax` says what a plus sign means, and which keys take parts.
// Quoted text is in double quotes, with the escapes \", \\ and \n. The parser refuses nothing: a bracket or quote that
// does not enclose a whole value is an ordinary character.

private typealias Scalars = ArraySlice<Unicode.Scalar>

extension SettingTree: CustomStringConvertible {
    package init(parsing text: some StringProtocol, _ syntax: SettingSyntax = .plain) {
        self.init(Scalars(text.unicodeScalars), syntax, depth: 0)
    }

    /// Reads `key=value,key=value` as the settings of the part `name`.
    package init(_ name: String, settings: String, _ syntax: SettingSyntax = .plain) {
        self.init(parsing: ":" + settings, syntax)
        self.name = name
    }

    fileprivate init(_ scalars: Scalars, _ syntax: SettingSyntax, depth: Int) {
        let parts = scalars.joinedParts(syntax)
        let (name, settings) = parts[0].splitOnce(at: ":")
        self.init(name.string, syntax: syntax)
        joined = parts.dropFirst().map { SettingTree($0, syntax, depth: depth) }
        guard let settings, !settings.isEmpty else { return }
        var fields = settings.fields(at: syntax.plus == .separatesSettings ? [",", "+"] : [","])[...]
        while let field = fields.popFirst() {
            guard case (let key, var value?) = field.splitOnce(at: "="), !key.isEmpty, !value.isEmpty else {
                // The field is not `key=value`. It is kept without a value, so that the caller can refuse it.
                entries.append(Entry(field.string, nil))
                continue
            }
            let nestedSyntax = syntax.parts[key.string]
            // A nested part without brackets takes the following fields for as long as it accepts their keys. In
            // `k=a:x=1,y=2`, the value of k is `a:x=1,y=2` if the part a accepts the key y, and otherwise `a:x=1`.
            var nestedKeys = nestedSyntax.flatMap(value.keysOfLastPart) ?? []
            while let next = fields.first, !value.isEnclosed {
                let (nextKey, _) = next.splitOnce(at: "=")
                guard nestedKeys.contains(nextKey.string) else { break }
                fields.removeFirst()
                value = settings[value.startIndex..<next.endIndex]
                // The field may have joined another part with a plus sign. That part's keys apply from here on.
                nestedKeys = nestedSyntax.flatMap(next.keysOfLastPart) ?? nestedKeys
            }
            entries.append(Entry(key.string, SettingValue(value, nestedSyntax, depth: depth + 1)))
        }
    }

    /// Splits a list at its commas, but keeps settings with their part: `a:k=1,j=2,b` gives `a:k=1,j=2` and `b`. With
    /// `semicolons`, a list that contains a semicolon is split only at semicolons.
    package static func items(of list: String, semicolons: Bool = false) -> [String] {
        let scalars = Scalars(list.unicodeScalars)
        if semicolons, case let items = scalars.fields(at: [";"]), items.count > 1 { return items.map(\.string) }
        var items: [Scalars] = []
        for field in scalars.fields(at: [","]) {
            let (key, value) = field.splitOnce(at: "=")
            let isSetting = value != nil && !key.contains(":") && !field.isEnclosed
            if isSetting, let last = items.last, last.contains(":") {
                items[items.count - 1] = scalars[last.startIndex..<field.endIndex]
            } else {
                items.append(field)
            }
        }
        return items.map(\.string)
    }

    /// The tree as text that parses back to the same tree. It uses brackets only where they are needed.
    package var description: String {
        let short = written(isExplicit: false)
        let isBareName = entries.isEmpty && joined.isEmpty
        let isUnambiguous = isBareName || SettingTree(parsing: short, syntax) == self
        return isUnambiguous ? short : written(isExplicit: true)
    }

    /// With `isExplicit`, nested parts get brackets, and texts with any special character get quotes.
    fileprivate func written(isExplicit: Bool) -> String {
        let settings = entries.map { $0.key + ($0.value.map { "=" + $0.written(isExplicit: isExplicit) } ?? "") }
        let separator = syntax.plus == .separatesSettings && !isExplicit ? "+" : ","
        let firstPart = name + (settings.isEmpty ? "" : ":") + settings.joined(separator: separator)
        return ([firstPart] + joined.map { $0.written(isExplicit: isExplicit) }).joined(separator: "+")
    }
}

extension SettingTree.Entry: CustomStringConvertible {
    package var description: String { key + (value.map { "=\($0)" } ?? "") }
}

extension SettingValue: CustomStringConvertible {
    /// The prefixes that mark a value as the path of a file.
    private static let markers = ["file:path=", "file:", "trace:", "table:"]
    /// The maximum nesting depth. Deeper brackets count as plain text, so that no input can overflow the stack.
    private static let maximumDepth = 8

    /// Parses one value. If `syntax` is given, the value may be a nested part even without brackets.
    package init(parsing text: some StringProtocol, _ syntax: SettingSyntax? = nil) {
        self.init(Scalars(text.unicodeScalars), syntax, depth: 0)
    }

    /// Parses a list of values that are separated by `separator`.
    package static func list(parsing text: String, separator: Unicode.Scalar) -> [SettingValue] {
        Scalars(text.unicodeScalars).fields(at: [separator]).map { SettingValue($0, nil, depth: 0) }
    }

    fileprivate init(_ scalars: Scalars, _ syntax: SettingSyntax?, depth: Int) {
        func numberOrText(_ word: Scalars) -> SettingValue {
            if let unquoted = word.unquoted { return .text(unquoted) }
            let text = word.string
            guard let number = Double(text), number.isFinite else { return .text(text) }
            return .number(number, spelled: text)
        }
        if scalars.first == "[", scalars.isEnclosed, depth < Self.maximumDepth {
            self.init(SettingTree(scalars.dropFirst().dropLast(), syntax ?? .plain, depth: depth))
        } else if let marker = Self.markers.first(where: { scalars.starts(with: $0.unicodeScalars) }) {
            let path = scalars.dropFirst(marker.count)
            self = .file(marker: marker, path: path.unquoted ?? path.string)
        } else if let syntax, !scalars.isEnclosed, scalars.contains(":") || scalars.fields(at: ["+"]).count > 1 {
            // A nested part without brackets, which has settings or is joined to another part.
            self.init(SettingTree(scalars, syntax, depth: depth))
        } else {
            let words = scalars.fields(at: [":"]).map(numberOrText)
            self = words.count > 1 ? .words(words) : words[0]
        }
    }

    /// The value as plain text, without enclosing quotes.
    package var text: String {
        switch self {
        case .number(_, let text), .text(let text): text
        case .words(let words): words.map(\.text).joined(separator: ":")
        case .file(let marker, let path): marker + path
        case .part(let tree): tree.description
        }
    }

    package var description: String { written(isExplicit: false) }

    fileprivate func written(isExplicit: Bool) -> String {
        func quotedIfNeeded(_ text: String, isUnambiguous: Bool = true) -> String {
            let special = (isExplicit ? ",+;:=[]\"\n" : ",\"\n").unicodeScalars
            if isUnambiguous && !text.unicodeScalars.contains(where: special.contains) { return text }
            let escaped = text.unicodeScalars.map { scalar -> String in
                switch scalar {
                case "\n": "\\n"
                case "\"", "\\": "\\\(scalar)"
                default: "\(scalar)"
                }
            }
            return "\"" + escaped.joined() + "\""
        }
        switch self {
        case .number(_, let spelled): return spelled
        case .text(let text):
            return quotedIfNeeded(text, isUnambiguous: !text.isEmpty && SettingValue(parsing: text) == self)
        case .words(let words): return words.map { $0.written(isExplicit: isExplicit) }.joined(separator: ":")
        case .file(let marker, let path): return marker + quotedIfNeeded(path)
        case .part(let tree):
            return isExplicit ? "[\(tree.written(isExplicit: true))]" : tree.written(isExplicit: false)
        }
    }
}

extension ArraySlice<Unicode.Scalar> {
    fileprivate var string: String { String(String.UnicodeScalarView(self)) }

    /// The text before the first `mark`, and the text after it; the latter is nil if there is no `mark`.
    fileprivate func splitOnce(at mark: Unicode.Scalar) -> (Scalars, Scalars?) {
        firstIndex(of: mark).map { (self[..<$0], self[($0 + 1)...]) } ?? (self, nil)
    }

    /// Whether the whole text is enclosed in one pair of brackets or quotes.
    fileprivate var isEnclosed: Bool { (first == "[" || first == "\"") && end(ofGroupAt: startIndex) == endIndex }

    /// The parts of `a+b`, or the whole text if a plus sign does not join parts in this syntax.
    fileprivate func joinedParts(_ syntax: SettingSyntax) -> [Scalars] {
        fields(at: syntax.plus == .joinsParts ? ["+"] : [])
    }

    /// Returns the keys that `syntax` allows for the last part in this text. Returns nil if that part has no settings.
    fileprivate func keysOfLastPart(_ syntax: SettingSyntax) -> [String]? {
        guard let lastPart = joinedParts(syntax).last else { return nil }
        let (name, settings) = lastPart.splitOnce(at: ":")
        return settings == nil ? nil : syntax.keys[name.string]
    }

    /// The index after the bracket or quote that closes the one at `start`; nil if it is never closed.
    private func end(ofGroupAt start: Int) -> Int? {
        var index = start
        var depth = 0
        var isQuoted = false
        while index < endIndex {
            switch self[index] {
            case "\\" where isQuoted: index += 1
            case "\"": isQuoted.toggle()
            case "[" where !isQuoted: depth += 1
            case "]" where !isQuoted: depth -= 1
            default: break
            }
            index += 1
            if depth == 0 && !isQuoted { return index }
        }
        return nil
    }

    /// Splits the text at `separators`, except inside brackets or quotes. A plus sign before a digit belongs to a
    /// number and does not split. Returns at least one piece.
    fileprivate func fields(at separators: [Unicode.Scalar]) -> [Scalars] {
        var fields = [Scalars]()
        var start = startIndex
        var index = startIndex
        var wereAllClosed = true
        while index < endIndex {
            let scalar = self[index]
            // A bracket or quote opens a group only at the start of a field, a value or a word.
            let mayOpenGroup = wereAllClosed && (scalar == "[" || scalar == "\"")
            if mayOpenGroup, index == start || "=:,".unicodeScalars.contains(self[index - 1]) {
                // After an unclosed bracket or quote, all further ones count as plain text. This keeps the time linear.
                let end = end(ofGroupAt: index)
                index = end ?? index + 1
                wereAllClosed = end != nil
                continue
            }
            index += 1
            let isSignOfNumber = scalar == "+" && index < endIndex && ("0"..."9").contains(self[index])
            if separators.contains(scalar), !isSignOfNumber {
                fields.append(self[start..<index - 1])
                start = index
            }
        }
        return fields + [self[start...]]
    }

    /// The text without its enclosing quotes and with escapes resolved; nil if it is not quoted.
    fileprivate var unquoted: String? {
        guard first == "\"", isEnclosed else { return nil }
        var rest = dropFirst().dropLast()
        var text = Scalars()
        while let scalar = rest.popFirst() {
            if scalar == "\\", let escaped = rest.popFirst() {
                text.append(escaped == "n" ? "\n" : escaped)
            } else {
                text.append(scalar)
            }
        }
        return text.string
    }
}
