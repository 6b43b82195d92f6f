<?php

use App\Http\Controllers\ShopController;
use Illuminate\Support\Facades\Route;

Route::get('/', [ShopController::class, 'home']);
Route::post('/visits', [ShopController::class, 'visit']);
Route::post('/orders', [ShopController::class, 'order']);
