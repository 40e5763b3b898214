// Implements the functions of relaxed.h for arrays, models and predictions. The header documents them.

public import CRelaxed
import Command
import Datasets
import Platform
import Prediction

private let openModels = Handles<HostedModel>("model")
private let openPredictions = Handles<(values: Predictions, form: PredictionForm, notes: String)>("prediction")

@_cdecl("relaxed_lend")
public func lendArrays(_ path: UnsafePointer<CChar>?, _ arrays: UnsafePointer<relaxed_array>?, _ count: Int32) -> Int32
{
    perform {
        let path = unsafe try text(path, "path")
        let lent = unsafe try buffer(arrays, count: count, "arrays").map { array in
            let key = unsafe try text(array.name, "name")
            let raw = unsafe try RawArray(
                "\(path): \(key)", type: text(array.type, "type"), shape: extents(array.shape, array.dimensions),
                isColumnMajor: array.is_column_major != 0, at: array.data)
            return (key, raw)
        }
        try LentArrays.lend(lent, as: path)
    }
}

@_cdecl("relaxed_take_back")
public func takeBackArrays(_ path: UnsafePointer<CChar>?) -> Int32 {
    perform { unsafe try LentArrays.takeBack(text(path, "path")) }
}

@_cdecl("relaxed_model_open")
public func openModel(_ bytes: UnsafeRawPointer?, _ length: Int, _ model: UnsafeMutablePointer<UInt64>?) -> Int32 {
    perform {
        let model = unsafe try checked(model, "model")
        unsafe model.pointee = 0
        let bytes = unsafe try buffer(bytes?.assumingMemoryBound(to: UInt8.self), count: length, "bytes")
        unsafe model.pointee = openModels.add(try HostedModel(bytes))
    }
}

@_cdecl("relaxed_model_close")
public func closeModel(_ handle: UInt64) -> Int32 { perform { try openModels.remove(handle) } }

@_cdecl("relaxed_predict")
public func predict(
    _ model: UInt64, _ path: UnsafePointer<CChar>?, _ form: Int32, _ count: Int32,
    _ words: UnsafePointer<UnsafePointer<CChar>?>?, _ result: UnsafeMutablePointer<relaxed_predictions>?
) -> Int32 {
    perform {
        let result = unsafe try checked(result, "predictions")
        unsafe result.pointee = relaxed_predictions()
        let form = PredictionForm.allCases[try checked(form, in: 0...PredictionForm.allCases.count - 1, "form")]
        let words = unsafe try texts(words, count: checked(count, in: 0...mostCommandWords, "count"), "words")
        do {
            let (values, notes) = unsafe try openModels[model].predict(text(path, "path"), as: form, words: words)
            unsafe result.pointee = relaxed_predictions(
                handle: openPredictions.add((values, form, notes.joined(separator: "\n"))),
                rows: Int64(values.rowCount), columns: Int64(values.columnCount(as: form)),
                has_classes: values.hasClasses(as: form) ? 1 : 0, note_count: Int32(clamping: notes.count))
        } catch let refusal as HostedModel.Refusal {
            throw CallError(RELAXED_INVALID, refusal.line)
        }
    }
}

@_cdecl("relaxed_predictions_copy")
public func copyPredictions(_ handle: UInt64, _ target: UnsafeMutableRawPointer?, _ count: Int64) -> Int32 {
    perform {
        let (values, form, _) = try openPredictions[handle]
        let wanted = values.rowCount * values.columnCount(as: form)
        guard count == wanted else { throw InputError(at: "count", found: "\(count)", expected: "\(wanted)") }
        if values.hasClasses(as: form) {
            unsafe values.copyClasses(to: try checked(target?.assumingMemoryBound(to: Int.self), "values"))
        } else {
            unsafe values.copyNumbers(as: form, to: try checked(target?.assumingMemoryBound(to: Double.self), "values"))
        }
    }
}

@_cdecl("relaxed_predictions_notes")
public func notesOfPredictions(
    _ handle: UInt64, _ text: UnsafeMutablePointer<CChar>?, _ capacity: Int, _ length: UnsafeMutablePointer<Int>?
) -> Int32 {
    perform { unsafe try copy(openPredictions[handle].notes, to: text, capacity: capacity, length: length) }
}

@_cdecl("relaxed_predictions_close")
public func closePredictions(_ handle: UInt64) -> Int32 { perform { try openPredictions.remove(handle) } }
