// Writes and reads the lists of categories (codes) in the JSON of a `TableEncoding`. One thread calls it, and it uses
// all cores.

internal import Platform

/// The arrays `"codes":[…]` of a compact JSON text. They may hold millions of strings, which Foundation would convert
/// one by one on one thread.
package struct CodeLists {
    private let json: [UInt8]
    /// The offsets of the opening and the closing quote of each string.
    private let quotes: [Int]
    /// For each list, the byte range between its brackets, and the range of its strings.
    private var lists: [(bytes: Range<Int>, strings: Range<Int>)] = []

    private static let opening = Array(#""codes":["#.utf8)

    /// Finds the lists that contain nothing but strings and commas, without white space.
    package init(in json: [UInt8]) {
        func byte(_ place: Int) -> Unicode.Scalar { Unicode.Scalar(json.indices.contains(place) ? json[place] : 0) }
        let quotes = JSONStrings.quotes(in: json)
        self.json = json
        self.quotes = quotes
        // Find the strings that are not followed by a comma and another string. These are keys, or the last strings of
        // lists.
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

    package var count: Int { lists.count }

    /// The JSON text with the contents of each list replaced by `codes`.
    func replaced(by codes: [NameList]) -> [UInt8] {
        precondition(codes.count == lists.count, "\(codes.count) lists of codes for \(lists.count)")
        let replacements = codes.map { names in
            unsafe names.withTexts { texts in
                Blocks.map(of: names.count, length: Blocks.shortLength) { block in
                    var bytes: [UInt8] = []
                    for k in block {
                        if k > 0 { bytes.append(UInt8(ascii: ",")) }
                        bytes.append(JSONStrings.quote)
                        unsafe JSONStrings.append(texts[k], to: &bytes)
                        bytes.append(JSONStrings.quote)
                    }
                    return bytes
                }
            }
        }
        return JSONStrings.replacing(lists.map(\.bytes), in: json, with: replacements)
    }

    /// The codes of list k; nil if one of them is not a valid JSON string.
    package func codes(_ k: Int) -> NameList? {
        let strings = lists[k].strings
        let isValid = Locked(true)
        let names = unsafe json.withUnsafeBufferPointer { json in
            NameList(count: strings.count) { place, bytes in
                let first = 2 * (strings.lowerBound + place)
                let text = unsafe UnsafeBufferPointer(rebasing: json[quotes[first] + 1..<quotes[first + 1]])
                if unsafe text.allSatisfy({ $0 < 0x80 && !JSONStrings.needsEscape($0) }) {
                    unsafe bytes.append(contentsOf: text)
                } else if let code = unsafe JSONStrings.decoded(text) {
                    bytes += code.utf8
                } else {
                    isValid.withLock { $0 = false }
                }
            }
        }
        return isValid.withLock { $0 } ? names : nil
    }
}
