// Implements the functions of relaxed.h for the caller's own optimizers, codecs, schedules and algorithms. The header
// documents these functions.

public import CRelaxed
import Platform
import Training

@_cdecl("relaxed_request_call")
public func callOfRequest(_ handle: UInt64, _ id: UInt64, _ target: UnsafeMutablePointer<relaxed_call>?) -> Int32 {
    perform {
        let call = try Job.open[handle].queue.call(of: id)
        unsafe try checked(target, "call").pointee = relaxed_call(
            kind: call.kind.rawValue, part: Int32(call.part), instance: call.instance,
            oldest_instance: call.oldestInstance, rank: Int64(call.rank),
            values: UnsafeMutablePointer(bitPattern: call.values),
            gradient: UnsafeMutablePointer(bitPattern: call.gradient), count: Int64(call.count),
            bytes: UnsafeMutableRawPointer(bitPattern: call.bytes), length: Int64(call.length),
            first: Int64(call.first), number: Int64(call.number), seed: call.seed, step_size: call.stepSize,
            factor: call.factor, seconds: call.seconds)
    }
}

@_cdecl("relaxed_reply_call")
public func replyToCall(_ handle: UInt64, _ id: UInt64, _ given: UnsafePointer<relaxed_answer>?) -> Int32 {
    unsafe replyWithContent(handle, id, given, nil, 0)
}

@_cdecl("relaxed_reply_content")
public func replyWithContent(
    _ handle: UInt64, _ id: UInt64, _ given: UnsafePointer<relaxed_answer>?, _ bytes: UnsafeRawPointer?, _ length: Int
) -> Int32 {
    perform {
        let content = unsafe try bytes.map {
            unsafe try Array(buffer($0.assumingMemoryBound(to: UInt8.self), count: length, "bytes"))
        }
        let given = unsafe try checked(given, "answer").pointee
        let queue = try Job.open[handle].queue
        let values = unsafe try buffer(given.values, count: given.count, "values")
        let answer = unsafe try HostAnswer(
            operation: Int(given.operation), number: Int(given.number),
            length: checked(given.length, in: 0...Int(UInt32.max), "length"), real: checked(given.real, "real"),
            content: content, values: { () throws(InputError) in unsafe try queue.store(values, for: id) })
        try queue.reply(to: id, with: .answer(answer))
    }
}

@_cdecl("relaxed_reply_text")
public func replyWithText(_ handle: UInt64, _ id: UInt64, _ given: UnsafePointer<CChar>?) -> Int32 {
    perform { unsafe try Job.open[handle].queue.reply(to: id, with: .answer(HostAnswer(text: text(given, "text")))) }
}

/// Validates and copies the caller's `relaxed_additions`. The fields about rows and evaluations go into `problem`.
func read(_ pointer: UnsafePointer<relaxed_additions>, into problem: inout HostedProblem.Facts?) throws(InputError)
    -> Job.Additions
{
    // The struct begins with its own size. Check that before reading the other fields.
    let size = unsafe UnsafeRawPointer(try checked(pointer, "additions")).load(as: UInt.self)
    guard unsafe size == MemoryLayout<relaxed_additions>.size else {
        throw InputError(at: "size", found: "\(size)", expected: "sizeof(relaxed_additions)")
    }
    let given = unsafe pointer.pointee
    if unsafe problem == nil && (given.owners != nil || given.drops_last != 0 || given.reports_points != 0) {
        throw InputError(at: "owners, drops_last and reports_points", "need a problem")
    }
    if unsafe given.owners != nil, let rows = problem?.rowCount {
        // Owners are stored as floats, which hold integers exactly up to 2^24.
        problem?.owners = unsafe try Array(buffer(given.owners, count: rows, "owners")).map {
            owner throws(InputError) in Float(try checked(owner, in: 0...(1 << 24) - 1, "owners"))
        }
    }
    problem?.dropsLast = unsafe given.drops_last != 0
    problem?.listsGradients = unsafe given.lists_gradients != 0
    problem?.reportsPoints = unsafe given.reports_points != 0
    if unsafe given.shapes != nil, let count = problem?.start.count {
        problem?.shapes = unsafe try shapes(Array(buffer(given.shapes, count: given.shape_count, "shapes")), of: count)
    }
    let parts = unsafe try buffer(given.parts, count: given.part_count, "parts")
    problem?.fingerprint = unsafe try optionalText(given.fingerprint, "fingerprint")
    problem?.followsRuns = unsafe given.follows_runs != 0
    let all = try (0..<parts.count).map { index throws(InputError) in
        var part = unsafe try HostedPart(parts[index])
        if let details = unsafe given.details { unsafe try part.add(details[index]) }
        return part
    }
    return (all, unsafe given.follows_runs != 0, unsafe try optionalText(given.model_folder, "model_folder"))
}

private func optionalText(_ pointer: UnsafePointer<CChar>?, _ name: String) throws(InputError) -> String? {
    unsafe pointer == nil ? nil : try text(pointer, name)
}

/// Decodes tensor shapes. Each shape is stored as its number of dimensions, followed by the size of each dimension. The
/// tensors must have `count` elements in total.
private func shapes(_ numbers: [Int64], of count: Int) throws(InputError) -> [[Int]] {
    var unread = numbers[...]
    var shapes = [[Int]]()
    while let dimensions = unread.popFirst() {
        let extents = unread.prefix(try checked(dimensions, in: 0...unread.count, "shapes"))
        shapes.append(try extents.map { extent throws(InputError) in try checked(extent, in: 1...count, "shapes") })
        unread.removeFirst(extents.count)
    }
    // Count in doubles, which cannot trap on an overflow.
    let elementCounts = shapes.map { shape in shape.reduce(1.0) { $0 * Double($1) } }
    let sum = elementCounts.reduce(0.0, +)
    if sum == Double(count) { return shapes }
    throw InputError(at: "shapes", found: "\(sum) elements", expected: "\(count) parameters")
}

extension HostedPart {
    fileprivate mutating func add(_ details: relaxed_part_details) throws(InputError) {
        takesShapes = unsafe details.takes_shapes != 0
        addsUp = unsafe details.adds_up != 0
        fingerprint = unsafe try optionalText(details.fingerprint, "fingerprint")
        if unsafe details.shown_name != nil { shownName = unsafe try Self.word(details.shown_name, "shown_name") }
        guard unsafe details.settings != nil else { return }
        let given = unsafe try buffer(details.settings, count: details.setting_count, "settings")
        settings = try (0..<given.count).map { index throws(InputError) in
            let key = unsafe try Self.word(given[index].key, "key")
            let value = unsafe try text(given[index].value, "value")
            let typed =
                unsafe given[index].is_text != 0
                ? .text(value) : SettingValue(parsing: value, Algorithm.syntax.parts[key])
            return (SettingTree.Entry(key, typed), unsafe given[index].is_given != 0)
        }
    }

    /// Converts a C string that may have only letters, digits, `-` and `_`.
    private static func word(_ pointer: UnsafePointer<CChar>?, _ place: String) throws(InputError) -> String {
        let word = unsafe try text(pointer, place)
        if !word.isEmpty, word.allSatisfy({ $0.isLetter || $0.isNumber || "-_".contains($0) }) { return word }
        throw InputError(at: place, found: "\"\(word)\"", expected: "letters, digits, - and _")
    }

    fileprivate init(_ given: relaxed_part) throws(InputError) {
        let name = unsafe try Self.word(given.name, "name")
        switch unsafe relaxed_part_kind(UInt32(bitPattern: given.kind)) {
        case RELAXED_OPTIMIZER:
            let step = unsafe try checked(given.step_size, "step_size")
            guard Float(step).isNormal else { throw InputError(at: "step_size of \(name)", "must be above 0") }
            let bytes = unsafe try checked(given.state_bytes, in: 0...1 << 60, "state_bytes")
            self.init(name, .optimizer(stepSize: step, isAdaptive: unsafe given.is_adaptive != 0, stateBytes: bytes))
            wantsPilot = unsafe given.wants_pilot != 0
        case RELAXED_CODEC:
            let error = unsafe try checked(given.largest_error, "largest_error")
            let isUnbiased = unsafe given.is_unbiased != 0
            let hasMemory = unsafe given.has_memory != 0
            // An error of 0 means that the codec states no bound.
            self.init(name, .codec(isUnbiased: isUnbiased, hasMemory: hasMemory, largestError: error > 0 ? error : nil))
        case RELAXED_SCHEDULE: self.init(name, .schedule)
        case RELAXED_ALGORITHM:
            let locations = HostedModelLocation.allCases
            let location = unsafe locations[try checked(given.home, in: 0...locations.count - 1, "home")]
            // Each line of the settings is `KEY=DEFAULT`.
            let lines = unsafe given.settings == nil ? "" : try text(given.settings, "settings")
            let settings = lines.split(separator: "\n").map { line in
                let key = line.prefix { $0 != "=" }
                return SettingFacts(String(key), default: String(line.dropFirst(key.count + 1)), "")
            }
            self.init(name, .algorithm(location, settings: settings))
        default: throw InputError(at: "kind", found: "\(unsafe given.kind)", expected: "a relaxed_part_kind")
        }
    }
}

/// Throws unless `value` is at least 0, and finite as a float.
private func checked(_ value: Double, _ name: String) throws(InputError) -> Double {
    if value >= 0 && Float(value).isFinite { return value }
    throw InputError(at: name, found: "\(value)", expected: "a finite number of at least 0")
}
