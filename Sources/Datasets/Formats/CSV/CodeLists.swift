// Writes and reads the lists of codes in the JSON of a `TableEncoding`. One thread calls it, and all cores work.

internal import FoundationEssentials
internal import Platform

/// The arrays `"codes":[…]` of a compact JSON text. They may hold millions of texts, which Foundation would convert one
/// by one on one thread.
struct CodeLists {
    private let json: [UInt8]
    /// The places of the opening and the closing quote of each string.
    private let quotes: [Int]
    /// For each list, the bytes between its brackets and the numbers of its strings.
    private var lists: [(bytes: Range<Int>, strings: Range<Int>)] = []

    private static let opening = Array(#""codes":["#.utf8)
    private static var quote: UInt8 { UInt8(ascii: "\"") }
    private static var backslash: UInt8 { UInt8(ascii: "\\") }

    /// Finds the lists that have only strings and commas.
    init(in json: [UInt8]) {
        func byte(_ place: Int) -> Unicode.Scalar { Unicode.Scalar(json.indices.contains(place) ? json[place] : 0) }
        let quotes = Blocks.indices(of: json.count) { place in
            guard json[place] == Self.quote else { return false }
            var backslashes = 0
            while byte(place - backslashes - 1) == "\\" { backslashes += 1 }
            return backslashes.isMultiple(of: 2)
        }
        self.json = json
        self.quotes = quotes
        // The strings that a comma and another string do not follow: keys, and the last strings of lists.
        let stops = Blocks.indices(of: quotes.count / 2) { k in
            byte(quotes[2 * k + 1] + 1) != "," || byte(quotes[2 * k + 1] + 2) != "\""
        }
        for (place, key) in stops.enumerated() where json[quotes[2 * key]...].starts(with: Self.opening) {
            let start = quotes[2 * key] + Self.opening.count
            let last = byte(start) == "\"" && place + 1 < stops.count ? stops[place + 1] : key
            let end = last == key ? start : quotes[2 * last + 1] + 1
            if byte(end) == "]" { lists.append((start..<end, key + 1..<last + 1)) }
        }
    }

    var count: Int { lists.count }

    /// The JSON text with other codes in each list.
    func replaced(by codes: [NameList]) -> [UInt8] {
        precondition(codes.count == lists.count, "\(codes.count) lists of codes for \(lists.count)")
        var parts: [[UInt8]] = []
        var copied = 0
        for (list, names) in zip(lists, codes) {
            parts.append(Array(json[copied..<list.bytes.lowerBound]))
            parts += unsafe names.withTexts { texts in
                Blocks.map(of: names.count, length: Blocks.shortLength) { block in
                    var bytes: [UInt8] = []
                    for k in block {
                        if k > 0 { bytes.append(UInt8(ascii: ",")) }
                        unsafe Self.append(texts[k], to: &bytes)
                    }
                    return bytes
                }
            }
            copied = list.bytes.upperBound
        }
        return Blocks.concatenated(parts + [Array(json[copied...])])
    }

    /// The codes of list k; nil if one of them is not a valid JSON string.
    func codes(_ k: Int) -> NameList? {
        let strings = lists[k].strings
        let isValid = Locked(true)
        let names = unsafe json.withUnsafeBufferPointer { json in
            NameList(count: strings.count) { place, bytes in
                let first = 2 * (strings.lowerBound + place)
                let text = unsafe UnsafeBufferPointer(rebasing: json[quotes[first] + 1..<quotes[first + 1]])
                guard unsafe text.contains(where: Self.needsEscape) else {
                    return unsafe bytes.append(contentsOf: text)
                }
                let literal = unsafe Data(json[quotes[first]...quotes[first + 1]])
                guard let code = try? JSONDecoder().decode(String.self, from: literal) else {
                    return isValid.withLock { $0 = false }
                }
                bytes += code.utf8
            }
        }
        return isValid.withLock { $0 } ? names : nil
    }

    private static func needsEscape(_ byte: UInt8) -> Bool { byte < 0x20 || byte == quote || byte == backslash }

    /// Appends a JSON string, with the escapes that Foundation uses.
    private static func append(_ text: UnsafeBufferPointer<UInt8>, to bytes: inout [UInt8]) {
        bytes.append(quote)
        if unsafe text.contains(where: needsEscape) {
            unsafe bytes += text.flatMap { needsEscape($0) ? Array(escape($0).utf8) : [$0] }
        } else {
            unsafe bytes.append(contentsOf: text)
        }
        bytes.append(quote)
    }

    private static func escape(_ byte: UInt8) -> String {
        switch byte {
        case quote: #"\""#
        case backslash: #"\\"#
        case 8: #"\b"#
        case 9: #"\t"#
        case 10: #"\n"#
        case 12: #"\f"#
        case 13: #"\r"#
        default: #"\u00"# + String(byte / 16) + String(byte % 16, radix: 16)
        }
    }
}
