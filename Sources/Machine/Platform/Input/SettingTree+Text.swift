// Reads and writes parts with their settings.
//
//     part  = NAME [":" KEY "=" value {"," KEY "=" value}]
//     value = "[" part "]" | quoted text | marker path | anything up to the next comma
//
// Quoted text is in double quotes, with the escapes \", \\ and \n. The parser refuses nothing: a bracket or quote that
// does not enclose a whole value is an ordinary character.

private typealias Letters = ArraySlice<Unicode.Scalar>

extension SettingTree: CustomStringConvertible {
    package init(parsing text: some StringProtocol, _ syntax: SettingSyntax = .plain) {
        self.init(Letters(text.unicodeScalars), syntax, depth: 0)
    }

    /// Reads `key=value,key=value` as the settings of the part `name`.
    package init(_ name: String, settings: String, _ syntax: SettingSyntax = .plain) {
        self.init(parsing: ":" + settings, syntax)
        self.name = name
    }

    fileprivate init(_ letters: Letters, _ syntax: SettingSyntax, depth: Int) {
        let parts = letters.fields(at: syntax.plus == .joinsParts ? ["+"] : [])
        let (name, rest) = parts[0].halves(at: ":")
        self.init(name.string, syntax: syntax)
        joined = parts.dropFirst().map { SettingTree($0, syntax, depth: depth) }
        guard let rest, !rest.isEmpty else { return }
        var fields = rest.fields(at: syntax.plus == .separatesSettings ? [",", "+"] : [","])[...]
        while let field = fields.popFirst() {
            guard case (let key, var value?) = field.halves(at: "="), !key.isEmpty, !value.isEmpty else {
                entries.append(Entry(field.string, nil))
                continue
            }
            let nestedSyntax = syntax.parts[key.string]
            // A nested part without brackets takes the following fields for as long as it accepts their keys.
            var nestedKeys = nestedSyntax.flatMap(value.openKeys) ?? []
            while let next = fields.first, !value.isGroup, nestedKeys.contains(next.halves(at: "=").0.string) {
                value = rest[value.startIndex..<fields.removeFirst().endIndex]
                nestedKeys = nestedSyntax.flatMap(next.openKeys) ?? nestedKeys
            }
            entries.append(Entry(key.string, SettingValue(value, nestedSyntax, depth: depth + 1)))
        }
    }

    /// Splits a list at its commas, but keeps settings with their part: `a:k=1,j=2,b` gives `a:k=1,j=2` and `b`. With
    /// `semicolons`, a list that contains a semicolon is split only at semicolons.
    package static func items(of list: String, semicolons: Bool = false) -> [String] {
        let letters = Letters(list.unicodeScalars)
        if semicolons, case let items = letters.fields(at: [";"]), items.count > 1 { return items.map(\.string) }
        var items: [Letters] = []
        for field in letters.fields(at: [","]) {
            let (key, value) = field.halves(at: "=")
            let isSetting = value != nil && !key.contains(":") && !field.isGroup
            if isSetting, let last = items.last, last.contains(":") {
                items[items.count - 1] = letters[last.startIndex..<field.endIndex]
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
        return isBareName || SettingTree(parsing: short, syntax) == self
            ? short : written(isExplicit: true)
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
    private static let deepest = 8

    /// Parses one value. If `syntax` is given, the value may be a nested part even without brackets.
    package init(parsing text: some StringProtocol, _ syntax: SettingSyntax? = nil) {
        self.init(Letters(text.unicodeScalars), syntax, depth: 0)
    }

    /// Parses a list of values that are separated by `separator`.
    package static func list(parsing text: String, separator: Unicode.Scalar) -> [SettingValue] {
        Letters(text.unicodeScalars).fields(at: [separator]).map { SettingValue($0, nil, depth: 0) }
    }

    fileprivate init(_ letters: Letters, _ syntax: SettingSyntax?, depth: Int) {
        func word(_ letters: Letters) -> SettingValue {
            let text = letters.string
            return letters.unquoted.map { .text($0) } ?? Double(text).flatMap {
                $0.isFinite ? .number($0, spelled: text) : nil
            } ?? .text(text)
        }
        if letters.first == "[", letters.isGroup, depth < Self.deepest {
            self.init(SettingTree(letters.dropFirst().dropLast(), syntax ?? .plain, depth: depth))
        } else if let marker = Self.markers.first(where: { letters.starts(with: $0.unicodeScalars) }) {
            let path = letters.dropFirst(marker.count)
            self = .file(marker: marker, path: path.unquoted ?? path.string)
        } else if let syntax, !letters.isGroup, letters.contains(":") || letters.fields(at: ["+"]).count > 1 {
            self.init(SettingTree(letters, syntax, depth: depth))
        } else {
            let words = letters.fields(at: [":"]).map(word)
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
    fileprivate func halves(at mark: Unicode.Scalar) -> (Letters, Letters?) {
        firstIndex(of: mark).map { (self[..<$0], self[($0 + 1)...]) } ?? (self, nil)
    }

    /// Whether the whole text is enclosed in one pair of brackets or quotes.
    fileprivate var isGroup: Bool { (first == "[" || first == "\"") && end(ofGroupAt: startIndex) == endIndex }

    /// Returns the keys that `syntax` allows for the last part in this text. Returns nil if that part has no settings.
    fileprivate func openKeys(_ syntax: SettingSyntax) -> [String]? {
        guard let (name, rest) = fields(at: syntax.plus == .joinsParts ? ["+"] : []).last?.halves(at: ":"), rest != nil
        else { return nil }
        return syntax.keys[name.string]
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
    fileprivate func fields(at separators: [Unicode.Scalar]) -> [Letters] {
        var fields = [Letters]()
        var start = startIndex
        var index = startIndex
        var hasGroups = true
        while index < endIndex {
            let letter = self[index]
            if hasGroups, letter == "[" || letter == "\"",
                index == start || "=:,".unicodeScalars.contains(self[index - 1])
            {
                // After an unclosed bracket or quote, all further ones count as plain text. This keeps the time linear.
                let end = end(ofGroupAt: index)
                index = end ?? index + 1
                hasGroups = end != nil
                continue
            }
            index += 1
            if separators.contains(letter), letter != "+" || index == endIndex || !("0"..."9").contains(self[index]) {
                fields.append(self[start..<index - 1])
                start = index
            }
        }
        return fields + [self[start...]]
    }

    /// The text without its enclosing quotes and with escapes resolved; nil if it is not quoted.
    fileprivate var unquoted: String? {
        guard first == "\"", isGroup else { return nil }
        var rest = dropFirst().dropLast()
        var text = Letters()
        while let letter = rest.popFirst() {
            let escaped = letter == "\\" ? rest.popFirst() : nil
            text.append(escaped == "n" ? "\n" : escaped ?? letter)
        }
        return text.string
    }
}
